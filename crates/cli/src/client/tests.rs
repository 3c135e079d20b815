use super::*;
use std::net::TcpListener;

/// As the name of a service that has the newcomer among its addresses, whose port takes connections and is mute.
#[test]
fn of_several_addresses_the_first_that_greets_is_taken() {
    let [mute, node] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let places = [&mute, &node].map(|it| it.local_addr().unwrap());
    let greets = std::thread::spawn(move || {
        let (mut stream, _) = node.accept().unwrap();
        stream.write_all(b"+OK\r\n").map(|()| stream)
    });
    assert!(Client::among(&places, ("name:1", &Login::by(None)), (GREETING, PATIENCE)).is_ok());
    greets.join().unwrap().unwrap();
}
