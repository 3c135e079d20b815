use super::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

#[tokio::test(flavor = "local")]
async fn a_machine_that_crowds_it_displaces_only_itself() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let to = listener.local_addr().unwrap();
    let from = async |machine| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, machine], 0).into()).unwrap();
        socket.connect(to).await.unwrap()
    };
    let guests = async {
        let (mut slow, mut crowd) = (from(1).await, Vec::new());
        for _ in 0..20 {
            crowd.push(from(2).await);
        }
        for older in &mut crowd[..17] {
            assert!(older.read_u8().await.is_err());
        }
        slow.write_u8(7).await.unwrap();
        crowd
    };
    let mut lobby = Lobby::new(listener, 4);
    let both = async { tokio::join!(lobby.next(async |mut it, _| it.read_u8().await), guests) };
    let (said, _) = tokio::time::timeout(stdx::Duration::from_secs(20), both).await.unwrap();
    assert_eq!(said.unwrap(), 7);
}
