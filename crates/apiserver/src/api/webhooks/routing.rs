//! The settings that decide where the calls of a Service go.

use std::str::FromStr;

/// How the server reaches the Services of webhooks and APIServices.
#[derive(Debug, Default)]
pub struct Routing {
    /// The first route that matches applies.
    pub routes: Vec<Route>,
    /// A PEM bundle that is trusted for a Service with a local route, in addition to the `caBundle`.
    pub ca: String,
    /// Whether a simulated kubelet runs. The Pods of a deleted node then count as simulated.
    pub simulates: bool,
    /// Whether admission webhooks and APIServices are skipped if their Pods are simulated. Otherwise they fail.
    pub skips_simulated: bool,
}

/// A rule for one Service, written `NAMESPACE/NAME[:PORT]=DESTINATION`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The namespace of the Service.
    pub namespace: String,
    /// The name of the Service.
    pub name: String,
    /// The port of the Service, or `None` for all of them.
    pub port: Option<u16>,
    /// Where the calls go.
    pub destination: Destination,
}

/// The target of a [`Route`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// A host and a port, written `[HOST:]PORT`.
    Address(String, u16),
    /// The endpoints of the Service, even if they are simulated Pods. It is written `endpoints`.
    Endpoints,
}

/// The error for a text that is not a [`Route`].
#[derive(Debug, thiserror::Error)]
#[error("expected NAMESPACE/NAME[:PORT]=[HOST:]PORT or NAMESPACE/NAME[:PORT]=endpoints, such as system/webhook=9443")]
pub struct InvalidRoute;

impl Routing {
    /// Returns the destination of a Service's port, if it has a route.
    pub(crate) fn destination(&self, namespace: &str, name: &str, port: u16) -> Option<&Destination> {
        let matches =
            |it: &&Route| it.namespace == namespace && it.name == name && it.port.is_none_or(|own| own == port);
        self.routes.iter().find(matches).map(|route| &route.destination)
    }
}

impl Route {
    /// Returns the name for which the certificate of the destination must be valid.
    pub fn host_name(&self) -> String {
        format!("{}.{}.svc", self.name, self.namespace)
    }

    fn parse(text: &str) -> Option<Route> {
        let port = |text: &str| text.parse::<u16>().ok().filter(|port| *port != 0);
        let label = |text: &str| object::names::dns1123_label(text).is_empty().then(|| text.to_owned());
        let (service, destination) = text.split_once('=')?;
        let (namespace, name) = service.split_once('/')?;
        let (name, service_port) = match name.split_once(':') {
            Some((name, number)) => (name, Some(port(number)?)),
            None => (name, None),
        };
        let destination = match destination.rsplit_once(':') {
            None if destination == "endpoints" => Destination::Endpoints,
            None => Destination::Address("127.0.0.1".to_owned(), port(destination)?),
            Some((host, number)) => Destination::Address(url::Host::parse(host).ok()?.to_string(), port(number)?),
        };
        Some(Route { namespace: label(namespace)?, name: label(name)?, port: service_port, destination })
    }
}

impl FromStr for Route {
    type Err = InvalidRoute;

    fn from_str(text: &str) -> Result<Self, InvalidRoute> {
        Route::parse(text).ok_or(InvalidRoute)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_route_applies() {
        let routes = ["a/b:80=[::1]:1", "a/b=9443", "a/c=endpoints"].map(|text| text.parse().unwrap()).to_vec();
        let routing = Routing { routes, ..Routing::default() };
        let address = |host: &str, port| Some(Destination::Address(host.to_owned(), port));
        assert_eq!(routing.destination("a", "b", 80).cloned(), address("[::1]", 1));
        assert_eq!(routing.destination("a", "b", 443).cloned(), address("127.0.0.1", 9443));
        assert_eq!(routing.destination("a", "c", 443), Some(&Destination::Endpoints));
        assert_eq!(routing.destination("b", "b", 443), None);
    }

    #[test]
    fn malformed_routes_are_rejected() {
        for text in ["", "b=1", "a/b", "a/b=", "a/b=0", "a/b=:1", "a/b=host", "a/b:x=1", "../b=1", "a/b=https://c:1"] {
            assert!(text.parse::<Route>().is_err(), "{text}");
        }
    }
}
