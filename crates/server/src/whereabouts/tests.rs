use super::*;
use std::sync::{Mutex, mpsc};
use tokio::net::{TcpListener, TcpSocket};

fn listener(backlog: u32) -> (SocketAddr, TcpListener) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    (socket.local_addr().unwrap(), socket.listen(backlog).unwrap())
}

async fn reached(peer: &mut Whereabouts) -> SocketAddr {
    peer.reach().await.unwrap().peer_addr().unwrap()
}

#[tokio::test]
async fn a_peer_is_sought_where_it_was_until_the_name_server_answers() {
    let [(old, _old), (new, _new)] = [64; 2].map(listener);
    let (answer, answers) = mpsc::channel();
    let answers = Mutex::new(answers);
    let mut peer =
        Whereabouts::by(move || answers.lock().unwrap().recv().map_err(io::Error::other)?);
    answer.send(Err(io::Error::other("no such name"))).unwrap();
    assert_eq!(peer.reach().await.unwrap_err().to_string(), "no such name");
    answer.send(Ok(vec![old])).unwrap();
    answer.send(Err(io::Error::other("try again"))).unwrap();
    for server in ["answers", "fails", "is silent"] {
        assert_eq!(reached(&mut peer).await, old, "the name server {server}");
    }
    answer.send(Ok(vec![new])).unwrap();
    timeout(10 * PATIENCE, peer.look_up()).await.expect("a late answer counts").unwrap();
    assert_eq!(reached(&mut peer).await, new);
    answer.send(Err(io::Error::other(NO_SUCH_NAME[0]))).unwrap();
    peer.look_up().await.unwrap_err();
    assert_eq!(peer.known, []);
}

#[tokio::test]
async fn an_address_that_is_silent_or_refuses_hides_no_other() {
    let [(silent, _silent), (good, _good)] = [0, 64].map(listener);
    let _fills_its_queue = TcpStream::connect(silent).await.unwrap();
    let mut peer = Whereabouts::by(move || Ok(vec![silent, "127.0.0.1:1".parse().unwrap(), good]));
    assert_eq!(reached(&mut peer).await, good);
    assert_eq!(reached(&mut Whereabouts::of(&format!("localhost:{}", good.port()))).await, good);
}
