//! openraft's channels and its mutex. They are tokio's, which need no runtime, apart from the watch.

use openraft::rt::watch::{self, RecvError};
use openraft::rt::{self, SendError, TryRecvError};
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use tokio::sync::{Notify, mpsc, oneshot};

/// Creates each kind of channel.
pub(crate) struct Channels;

/// One of tokio's types, with openraft's trait for it.
pub(crate) struct Tokio<T>(T);

impl<T: Clone> Clone for Tokio<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl rt::Mpsc for Channels {
    type Sender<T: Send> = Tokio<mpsc::Sender<T>>;
    type Receiver<T: Send> = Tokio<mpsc::Receiver<T>>;
    type WeakSender<T: Send> = Tokio<mpsc::WeakSender<T>>;

    fn channel<T: Send>(buffer: usize) -> (Self::Sender<T>, Self::Receiver<T>) {
        let (sender, receiver) = mpsc::channel(buffer);
        (Tokio(sender), Tokio(receiver))
    }
}

impl<T: Send> rt::MpscSender<Channels, T> for Tokio<mpsc::Sender<T>> {
    async fn send(&self, message: T) -> Result<(), SendError<T>> {
        self.0.send(message).await.map_err(|error| SendError(error.0))
    }

    fn downgrade(&self) -> Tokio<mpsc::WeakSender<T>> {
        Tokio(self.0.downgrade())
    }
}

impl<T: Send> rt::MpscWeakSender<Channels, T> for Tokio<mpsc::WeakSender<T>> {
    fn upgrade(&self) -> Option<Tokio<mpsc::Sender<T>>> {
        self.0.upgrade().map(Tokio)
    }
}

impl<T: Send> rt::MpscReceiver<T> for Tokio<mpsc::Receiver<T>> {
    async fn recv(&mut self) -> Option<T> {
        self.0.recv().await
    }

    fn try_recv(&mut self) -> Result<T, TryRecvError> {
        self.0.try_recv().map_err(|error| match error {
            mpsc::error::TryRecvError::Empty => TryRecvError::Empty,
            mpsc::error::TryRecvError::Disconnected => TryRecvError::Disconnected,
        })
    }
}

impl rt::Oneshot for Channels {
    type Sender<T: Send> = Tokio<oneshot::Sender<T>>;
    type Receiver<T: Send> = oneshot::Receiver<T>;
    type ReceiverError = oneshot::error::RecvError;

    fn channel<T: Send>() -> (Self::Sender<T>, Self::Receiver<T>) {
        let (sender, receiver) = oneshot::channel();
        (Tokio(sender), receiver)
    }
}

impl<T: Send> rt::OneshotSender<T> for Tokio<oneshot::Sender<T>> {
    fn send(self, value: T) -> Result<(), T> {
        self.0.send(value)
    }
}

impl<T: Send + 'static> rt::Mutex<T> for Tokio<tokio::sync::Mutex<T>> {
    type Guard<'a> = tokio::sync::MutexGuard<'a, T>;

    fn new(value: T) -> Self {
        Self(tokio::sync::Mutex::new(value))
    }

    fn lock(&self) -> impl Future<Output = Self::Guard<'_>> + Send {
        self.0.lock()
    }
}

/// The value of a watch. tokio's own wakes several waiters in random order, which no seed controls.
struct Watched<T> {
    value: std::sync::RwLock<T>,
    version: AtomicU64,
    changed: Arc<Notify>,
}

impl<T> Watched<T> {
    fn read(&self) -> Borrowed<'_, T> {
        Borrowed(self.value.read().expect("a panic ends the process"))
    }
}

/// The value of a watch, while it is read.
pub(crate) struct Borrowed<'a, T>(std::sync::RwLockReadGuard<'a, T>);

impl<T> Deref for Borrowed<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

/// Wakes the receivers when the last sender is gone.
struct Open(Arc<Notify>);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

pub(crate) struct WatchSender<T>(Arc<Watched<T>>, Arc<Open>);

pub(crate) struct WatchReceiver<T> {
    watched: Arc<Watched<T>>,
    open: Weak<Open>,
    seen: u64,
}

impl<T> Clone for WatchSender<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), self.1.clone())
    }
}

impl<T> Clone for WatchReceiver<T> {
    fn clone(&self) -> Self {
        Self { watched: self.watched.clone(), open: self.open.clone(), seen: self.seen }
    }
}

impl rt::Watch for Channels {
    type Sender<T: Send + Sync> = WatchSender<T>;
    type Receiver<T: Send + Sync> = WatchReceiver<T>;
    type Ref<'a, T: Send + 'a> = Borrowed<'a, T>;

    fn channel<T: Send + Sync>(first: T) -> (WatchSender<T>, WatchReceiver<T>) {
        let changed = Arc::new(Notify::new());
        let watched = Watched { value: first.into(), version: AtomicU64::new(0), changed: changed.clone() };
        let sender = WatchSender(Arc::new(watched), Arc::new(Open(changed)));
        let receiver = rt::WatchSender::subscribe(&sender);
        (sender, receiver)
    }
}

impl<T: Send + Sync> rt::WatchSender<Channels, T> for WatchSender<T> {
    fn send(&self, value: T) -> Result<(), watch::SendError<T>> {
        let has_receivers = Arc::strong_count(&self.0) > Arc::strong_count(&self.1);
        if !has_receivers {
            return Err(watch::SendError(value));
        }
        self.send_if_modified(|old| {
            *old = value;
            true
        });
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let is_modified = modify(&mut self.0.value.write().expect("a panic ends the process"));
        if is_modified {
            self.0.version.fetch_add(1, Ordering::Relaxed);
            self.0.changed.notify_waiters();
        }
        is_modified
    }

    fn borrow_watched(&self) -> Borrowed<'_, T> {
        self.0.read()
    }

    fn subscribe(&self) -> WatchReceiver<T> {
        let seen = self.0.version.load(Ordering::Relaxed);
        WatchReceiver { watched: self.0.clone(), open: Arc::downgrade(&self.1), seen }
    }
}

impl<T: Send + Sync> rt::WatchReceiver<Channels, T> for WatchReceiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        loop {
            let changed = self.watched.changed.notified();
            let version = self.watched.version.load(Ordering::Relaxed);
            if std::mem::replace(&mut self.seen, version) != version {
                return Ok(());
            }
            if self.open.strong_count() == 0 {
                return Err(RecvError(()));
            }
            changed.await;
        }
    }

    fn borrow_watched(&self) -> Borrowed<'_, T> {
        self.watched.read()
    }

    fn borrow_and_update(&mut self) -> Borrowed<'_, T> {
        self.seen = self.watched.version.load(Ordering::Relaxed);
        self.watched.read()
    }
}
