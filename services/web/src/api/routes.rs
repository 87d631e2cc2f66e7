//! The table of the API's routes. Each row yields a route's entry in the router, its permission and its
//! OpenAPI description, so none of the three can exist without the others.
//!
//! The method, the path and the description are in the handler's `#[utoipa::path]`.

use super::guard::{Permission, RouteState};
use super::{account, errors, funding, keys, market, orders, participant, positions, wallet};
use crate::app::App;
use axum::Router;
use std::sync::Arc;
use utoipa::openapi::{OpenApi, SecurityRequirement};
use utoipa_axum::router::UtoipaMethodRouter;
use utoipa_axum::routes;

type Route = (Permission, UtoipaMethodRouter<RouteState>);

/// The routes that are served only while this node's state is current.
pub(super) fn needing_state() -> Vec<Route> {
    use Permission::{Anyone, ManageKeys, Read, ReadLinks, Trade, Withdraw, WriteLedger, WriteLinks};
    vec![
        (Anyone, routes!(market::instruments)),
        (Anyone, routes!(market::book)),
        (Anyone, routes!(market::trades)),
        (Anyone, routes!(market::candles)),
        (Anyone, routes!(market::tickers)),
        (Read, routes!(orders::list)),
        (Read, routes!(orders::show)),
        (Read, routes!(orders::show_by_client_order_id)),
        (Read, routes!(participant::list)),
        (Read, routes!(participant::executions)),
        (Read, routes!(account::executions)),
        (Read, routes!(account::movements)),
        (Read, routes!(account::holdings)),
        (Read, routes!(positions::list)),
        (Read, routes!(positions::closed)),
        (Read, routes!(keys::list)),
        (Read, routes!(funding::show)),
        (Read, routes!(funding::show_deposit)),
        (Read, routes!(funding::show_withdrawal)),
        (Read, routes!(wallet::reads::accounts)),
        (Read, routes!(wallet::reads::account)),
        (Read, routes!(wallet::sums::sums)),
        (Read, routes!(wallet::reads::history)),
        (Read, routes!(wallet::reads::postings)),
        (Read, routes!(wallet::reads::transfer)),
        (Read, routes!(wallet::reads::holds)),
        (Read, routes!(wallet::import_check::check)),
        (Read, routes!(wallet::clusters::sent)),
        (Trade, routes!(orders::place)),
        (Trade, routes!(orders::change)),
        (Trade, routes!(orders::cancel)),
        (Trade, routes!(orders::cancel_all)),
        (Trade, routes!(orders::change_by_client_order_id)),
        (Trade, routes!(orders::cancel_by_client_order_id)),
        (Trade, routes!(orders::batch)),
        (Trade, routes!(orders::cancel_all_after)),
        (Trade, routes!(participant::cancel_all)),
        (Trade, routes!(participant::cancel)),
        (Trade, routes!(participant::turn_kill_switch)),
        (ManageKeys, routes!(keys::create)),
        (ManageKeys, routes!(keys::revoke)),
        (Withdraw, routes!(funding::onboard)),
        (Withdraw, routes!(funding::withdraw)),
        (WriteLedger, routes!(funding::deposit)),
        (WriteLedger, routes!(wallet::singles::open)),
        (WriteLedger, routes!(wallet::singles::balance_transfer)),
        (WriteLedger, routes!(wallet::singles::transfer_legs)),
        (WriteLedger, routes!(wallet::singles::hold)),
        (WriteLedger, routes!(wallet::singles::post_hold)),
        (WriteLedger, routes!(wallet::singles::void_hold)),
        (WriteLedger, routes!(wallet::singles::reverse)),
        (WriteLedger, routes!(wallet::singles::set_status)),
        (WriteLedger, routes!(wallet::singles::set_limits)),
        (WriteLedger, routes!(wallet::singles::set_metadata)),
        (WriteLedger, routes!(wallet::bulk::bulk)),
        (WriteLedger, routes!(wallet::groups::execute)),
        (WriteLedger, routes!(wallet::clusters::cancel)),
        (WriteLedger, routes!(wallet::clusters::post_sent)),
        (WriteLedger, routes!(wallet::clusters::void_sent)),
        (ReadLinks, routes!(wallet::links::entries)),
        (WriteLinks, routes!(wallet::links::poll)),
        (WriteLinks, routes!(wallet::links::steps)),
    ]
}

/// The routes that work even while this node's state is stale.
pub(super) fn stateless() -> Vec<Route> {
    vec![(Permission::Anyone, routes!(market::time))]
}

/// The router for these routes. A route's permission is part of its state, where [`super::Trader`] finds it.
pub(super) fn router(app: &Arc<App>, routes: impl IntoIterator<Item = Route>) -> Router<Arc<App>> {
    let mut router = Router::new();
    for (permission, (_, paths, handler)) in routes {
        let handler = handler.with_state(RouteState { app: Arc::clone(app), permission });
        for path in paths.paths.keys() {
            router = router.route(path, handler.clone());
        }
    }
    router
}

/// Adds every route, and the schemas that it refers to, to an OpenAPI document.
pub(super) fn describe(document: &mut OpenApi) {
    for (permission, (schemas, mut paths, _)) in needing_state().into_iter().chain(stateless()) {
        for item in paths.paths.values_mut() {
            for operation in
                [&mut item.get, &mut item.post, &mut item.put, &mut item.delete].into_iter().flatten()
            {
                if permission != Permission::Anyone {
                    operation.security = Some(vec![SecurityRequirement::new("key", [""; 0])]);
                }
                errors::complete(operation);
            }
        }
        document.paths.merge(paths);
        document.components.get_or_insert_default().schemas.extend(schemas);
    }
}
