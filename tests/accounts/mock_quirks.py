# SPDX-License-Identifier: MIT OR Apache-2.0
"""How other programs differ from Bluesky's PDS, as hooks for the servers of mock_network.py:

    server.hook = cirrus(server)"""

from mock_network import Answer, refusal

STATUS, COMMIT = "sync.getRepoStatus", "sync.getLatestCommit"
LIST, GET = "repo.listRecords", "repo.getRecord"


def usual(server, request, **query):
    with server.network.lock:
        return server.answer(request.method, request.query | query)


def is_refused(server, request, method, error=None):
    answer = usual(server, request) if request.method == method else Answer({})
    return answer.status != 200 and error in (None, answer.body["error"])


def repeat_cursors_record(server, request):
    """Each page begins with the last record of the previous one."""
    if request.method != LIST:
        return None
    answer = usual(server, request, cursor=request.query.get("cursor", "~") + "-")
    is_last = answer.status == 200 and len(answer.body["records"]) < int(request.query["limit"])
    return Answer({"records": answer.body["records"]}) if is_last else answer


def bluesky(_):
    return lambda _: None


def hosted(server):
    """Bluesky's own hosts have another name for an unknown account."""
    return lambda one: (refusal("NotFound") if is_refused(server, one, one.method, "RepoNotFound")
                        else None)


def rsky(server):
    return lambda one: refusal("InternalError", 500) if is_refused(server, one, COMMIT) else None


def cocoon(server):
    """It passes the request for an absent record on to another service, which here refuses it."""
    return lambda one: (refusal("InvalidRequest") if is_refused(server, one, GET, "RecordNotFound")
                        else None)


def millipds(server):
    """Likewise, but here that service fails."""
    def hook(request):
        if is_refused(server, request, request.method, "RepoNotFound"):
            return Answer(b"repo not found", 404)
        if is_refused(server, request, GET, "RecordNotFound"):
            return refusal("UpstreamFailure", 502)
        return None
    return hook


def cirrus(server):
    def hook(request):
        if request.method == COMMIT:
            return refusal("MethodNotImplemented", 501)
        if is_refused(server, request, GET, "RecordNotFound"):
            return Answer(b"Not Found", 404)
        return repeat_cursors_record(server, request)
    return hook


def arroba(server, unsupported=()):
    """Bridgy Fed's PDS. A record with the member `broken` counts as breaking its lexicon."""
    def hook(request):
        if request.method == LIST and request.query["collection"] in unsupported:
            return Answer({"records": []})
        page = repeat_cursors_record(server, request)
        if page and any("broken" in one["value"] for one in page.body.get("records", [])):
            return refusal("InvalidRequest")
        return page
    return hook


def without_status(_):
    return lambda one: refusal("MethodNotImplemented", 501) if one.method == STATUS else None


PROGRAMS = (bluesky, hosted, rsky, cocoon, millipds, cirrus, arroba, without_status)
