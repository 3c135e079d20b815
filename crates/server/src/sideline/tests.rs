use super::*;

#[tokio::test]
async fn a_task_runs_elsewhere_and_ends_when_nobody_waits_for_it() {
    let (sideline, (held, let_go)) = (Sideline::default(), oneshot::channel::<()>());
    let (told, begun) = oneshot::channel();
    let endless = sideline.run(async move {
        let _held = held;
        told.send(std::thread::current().id()).unwrap();
        std::future::pending::<io::Result<()>>().await
    });
    tokio::select! {
        _ = endless => unreachable!(),
        thread = begun => assert_ne!(thread.unwrap(), std::thread::current().id()),
    }
    let_go.await.expect_err("it is dropped");
}
