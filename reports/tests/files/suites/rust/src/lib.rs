//! Model-made tests.

#[test]
fn race() {
    let count = std::sync::Mutex::new(0);
    let add = || {
        for _ in 0..20 {
            let seen = *count.lock().unwrap();
            *count.lock().unwrap() = seen + 1;
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
    };
    std::thread::scope(|scope| [scope.spawn(add), scope.spawn(add)].map(|thread| thread.join().unwrap()));
    assert_eq!(*count.lock().unwrap(), 40);
}

#[test]
fn variables() {
    assert_eq!(std::env::var("CARGO_PKG_NAME").unwrap(), "shop");
}

#[test]
#[ignore = "no database"]
fn orders() {}
