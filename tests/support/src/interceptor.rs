//! A wrapper that overrides some operations of a [`Store`] and forwards the rest.

use std::collections::BTreeSet;
use std::sync::Arc;

use lamport_seq::__private::BoxFuture;
use lamport_seq::__private::store::{
    Ceilings, ClusterBackend, Nodes, ProtectionNote, Replicas, SignSource, WaitingList,
};
use lamport_seq::store::{
    Change, Cluster, LeaseChange, LeaseRow, Listed, ListedLease, Notices, Records, Row, Store,
    StoreError, StoreFuture, StoreIdentity, Swapped, WatermarkStore,
};
use lamport_seq::{LamportTimestamp, SequenceName};
use tokio::time::Instant;
use uuid::Uuid;

/// The result of a store operation.
pub type StoreResult<T> = Result<T, StoreError>;

/// Adapts an [`Interceptor`] to the [`Store`] trait.
#[derive(Clone, Debug)]
pub struct Intercepted<I>(pub I);

impl<I: Interceptor> ClusterBackend for Intercepted<I> {
    fn nodes<'a>(&'a self, _: &'a Nodes, _: Instant) -> Option<BoxFuture<'a, Nodes>> {
        self.0.nodes()
    }

    fn host_ids(&self, _: Instant) -> Option<StoreFuture<'_, BTreeSet<Uuid>>> {
        self.0.host_ids()
    }

    fn replicas(&self) -> Option<&dyn Replicas> {
        self.0.replicas()
    }

    fn signs(&self) -> Option<&dyn SignSource> {
        self.0.signs()
    }

    fn ceilings(&self) -> Option<&dyn Ceilings> {
        self.0.ceilings()
    }

    fn waiting_list(&self) -> Option<&dyn WaitingList> {
        self.0.waiting_list()
    }

    fn protection_note(&self) -> Option<&dyn ProtectionNote> {
        self.0.protection_note()
    }
}

/// Defines [`Interceptor`] and its adapter from one list of operations.
macro_rules! operations {
    ($($method:ident($($argument:ident: $type:ty),*) -> $output:ty;)*) => {
        /// Overrides for the operations of a store, which can be written as `async fn`.
        ///
        /// Operations are forwarded to [`inner`](Self::inner) by default. The optional
        /// capabilities (such as `peek` and `records`) are off by default, because they
        /// would bypass the overridden reads and writes.
        pub trait Interceptor: Send + Sync + 'static {
            /// Returns the store that receives forwarded operations.
            fn inner(&self) -> &dyn Store;

            /// Intercepts [`Store::location`].
            fn location(&self) -> String {
                self.inner().location()
            }

            /// Intercepts [`Store::check`].
            fn check(&self, deadline: Instant) -> impl Future<Output = StoreResult<()>> + Send {
                self.inner().check(deadline)
            }

            /// Intercepts [`Store::read_quorum`], which by default uses the intercepted `read`.
            fn read_quorum<'a>(
                &'a self,
                name: &'a SequenceName,
                deadline: Instant,
            ) -> impl Future<Output = StoreResult<Option<Row>>> + Send {
                self.read(name, deadline)
            }

            /// Intercepts [`Store::peek`].
            fn peek<'a>(
                &'a self,
                _name: &'a SequenceName,
                _deadline: Instant,
            ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
                None
            }

            /// Intercepts [`Store::create_at_once`].
            fn create_at_once<'a>(
                &'a self,
                _name: &'a SequenceName,
                _row: &'a Row,
                _deadline: Instant,
            ) -> Option<StoreFuture<'a, Swapped>> {
                None
            }

            /// Intercepts [`Store::watermarks`].
            fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
                None
            }

            /// Intercepts [`Store::identity`].
            fn identity(&self, deadline: Instant) -> StoreFuture<'_, StoreIdentity> {
                self.inner().identity(deadline)
            }

            /// Intercepts [`ClusterBackend::host_ids`].
            fn host_ids(&self) -> Option<StoreFuture<'_, BTreeSet<Uuid>>> {
                None
            }

            /// Intercepts [`ClusterBackend::ceilings`].
            fn ceilings(&self) -> Option<&dyn Ceilings> {
                None
            }

            /// Intercepts [`ClusterBackend::nodes`].
            fn nodes(&self) -> Option<BoxFuture<'_, Nodes>> {
                None
            }

            /// Intercepts [`ClusterBackend::replicas`].
            fn replicas(&self) -> Option<&dyn Replicas> {
                None
            }

            /// Intercepts [`ClusterBackend::signs`].
            fn signs(&self) -> Option<&dyn SignSource> {
                None
            }

            /// Intercepts [`ClusterBackend::waiting_list`].
            fn waiting_list(&self) -> Option<&dyn WaitingList> {
                None
            }

            /// Intercepts [`ClusterBackend::protection_note`].
            fn protection_note(&self) -> Option<&dyn ProtectionNote> {
                None
            }

            /// Intercepts [`Store::notices`].
            fn notices(&self) -> Option<&dyn Notices> {
                None
            }

            /// Intercepts [`Store::records`].
            fn records(&self) -> Option<&dyn Records> {
                None
            }

            $(
                #[doc = concat!("Intercepts [`Store::", stringify!($method), "`].")]
                fn $method<'a>(
                    &'a self,
                    $($argument: $type,)*
                    deadline: Instant,
                ) -> impl Future<Output = StoreResult<$output>> + Send {
                    self.inner().$method($($argument,)* deadline)
                }
            )*
        }

        impl<I: Interceptor> Store for Intercepted<I> {
            fn location(&self) -> String {
                self.0.location()
            }

            fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
                Box::pin(self.0.check(deadline))
            }

            fn read_quorum<'a>(
                &'a self,
                name: &'a SequenceName,
                deadline: Instant,
            ) -> StoreFuture<'a, Option<Row>> {
                Box::pin(self.0.read_quorum(name, deadline))
            }

            fn peek<'a>(
                &'a self,
                name: &'a SequenceName,
                deadline: Instant,
            ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
                self.0.peek(name, deadline)
            }

            fn create_at_once<'a>(
                &'a self,
                name: &'a SequenceName,
                row: &'a Row,
                deadline: Instant,
            ) -> Option<StoreFuture<'a, Swapped>> {
                self.0.create_at_once(name, row, deadline)
            }

            fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
                self.0.watermarks()
            }

            fn identity(&self, deadline: Instant) -> StoreFuture<'_, StoreIdentity> {
                self.0.identity(deadline)
            }

            fn cluster(&self) -> Option<Cluster<'_>> {
                Some(self.into())
            }

            fn notices(&self) -> Option<&dyn Notices> {
                self.0.notices()
            }

            fn records(&self) -> Option<&dyn Records> {
                self.0.records()
            }

            $(
                fn $method<'a>(
                    &'a self,
                    $($argument: $type,)*
                    deadline: Instant,
                ) -> StoreFuture<'a, $output> {
                    Box::pin(self.0.$method($($argument,)* deadline))
                }
            )*
        }
    };
}

operations! {
    read(name: &'a SequenceName) -> Option<Row>;
    read_birth(name: &'a SequenceName) -> Option<Uuid>;
    confirm_absent(name: &'a SequenceName) -> bool;
    write_birth(name: &'a SequenceName, created: Uuid, replaces: Option<Uuid>) -> Swapped;
    insert(name: &'a SequenceName, row: &'a Row) -> Swapped;
    swap(name: &'a SequenceName, expected: &'a Row, change: Change) -> Swapped;
    list(after: Option<&'a SequenceName>, limit: u32) -> Vec<Listed>;
    list_creations(after: Option<&'a SequenceName>, limit: u32) -> Vec<SequenceName>;
    read_lease(name: &'a SequenceName) -> Option<LeaseRow>;
    peek_lease(name: &'a SequenceName) -> Option<LeaseRow>;
    swap_lease(name: &'a SequenceName, change: &'a LeaseChange) -> Swapped;
    list_leases(after: Option<&'a SequenceName>, limit: u32) -> Vec<ListedLease>;
}
