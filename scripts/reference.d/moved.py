"""Pages at the paths and headings that the alerts and messages of released versions name."""

from pages import ROOT

RUNBOOK_HEADINGS = """
where-to-look a-node-reports-a-problem the-hot-engine-fails the-successor-takes-over-needlessly a-sequencer-fails a-gateway-fails
a-logger-fails a-logger-does-not-vote a-majority-of-the-loggers-is-gone the-power-was-cut supervisors-fail a-poison-command
the-engines-differ the-exchange-runs-out-of-identifiers disk-space the-network-is-cut-or-loses-datagrams
""".split()
PAYMENTS_HEADINGS = "when-something-fails pages-for-staff webhooks-to-shops reconciliation the-wallet-every-night".split()
PAGES = {
    "AERON": "reference/network.md#aeron",
    "API": "reference/http.md",
    "CONFIGURATION": "reference/configuration.md",
    "DEPLOYMENT": "guides/three-hosts.md",
    "LOG": "internals/log.md",
    "OPERATIONS": "reference/runbook.md",
    "PAYMENTS": "reference/payments.md",
    "SECURITY": "guides/security.md",
    "SITES": "guides/several-clusters.md",
}


def pages():
    headings = {
        "OPERATIONS": {name: f"reference/runbook.md#{name}" for name in RUNBOOK_HEADINGS}
        | {"alerts": "reference/generated/alerts.md", "gateways-refuse-new-orders": "reference/runbook.md#gateways-reject-new-orders"},
        "PAYMENTS": {name: f"reference/payments.md#{name}" for name in PAYMENTS_HEADINGS},
    }

    def page(name, target):
        sections = (f"## {old.replace('-', ' ').capitalize()}\n\nSee [{new}]({new}).\n\n" for old, new in headings.get(name, {}).items())
        return f"This page is now [{target}]({target}). The manual has [an index](README.md).\n\n{''.join(sections)}"

    # Released versions had the queries on this page, where a program may still read them.
    queries = sorted((ROOT / "docs/report-kit").glob("*.sql"))
    blocks = "".join(f"```sql\n-- {query.stem.replace('-', ' ')}\n{query.read_text(encoding='utf-8')}```\n\n" for query in queries)
    reports = page("REPORTS", "reference/reports.md") + f"These are the queries of [`report-kit`](report-kit):\n\n{blocks}"
    return {f"{name}.md": page(name, target) for name, target in PAGES.items()} | {"REPORTS.md": reports}
