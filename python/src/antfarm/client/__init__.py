"""The client of the HTTP API. Responses are dictionaries, whose types are in `antfarm.client.views`."""

from antfarm.client import views
from antfarm.client._bundles import Files
from antfarm.client._cluster import Cluster
from antfarm.client._datasets import Datasets
from antfarm.client._logs import Logs
from antfarm.client._outputs import Outputs
from antfarm.client._schedules import Schedules
from antfarm.client._watch import Watch

__all__ = ["Client", "Files", "views"]


class Client(Watch, Logs, Outputs, Schedules, Cluster, Datasets):
    """A client of one cluster. It finds the leader, and repeats requests so that a change takes effect at most once.

    Threads and forks may share a client. Methods that return an iterator send requests as it is consumed.
    """
