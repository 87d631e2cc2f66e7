"""Pages at the paths and headings that the alerts of released versions link to."""

RUNBOOK_HEADINGS = """
where-to-look a-node-reports-a-problem the-hot-engine-fails the-successor-takes-over-needlessly a-sequencer-fails a-gateway-fails
a-logger-fails a-logger-does-not-vote a-majority-of-the-loggers-is-gone the-power-was-cut supervisors-fail a-poison-command
the-engines-differ the-exchange-runs-out-of-identifiers disk-space the-network-is-cut-or-loses-datagrams
""".split()
PAYMENTS_HEADINGS = "when-something-fails pages-for-staff webhooks-to-shops reconciliation the-wallet-every-night".split()
PAGES = {"DEPLOYMENT": "guides/three-hosts.md", "OPERATIONS": "reference/runbook.md", "PAYMENTS": "reference/payments.md"}


def pages():
    headings = {
        "OPERATIONS": {name: f"reference/runbook.md#{name}" for name in RUNBOOK_HEADINGS}
        | {"alerts": "reference/generated/alerts.md", "gateways-refuse-new-orders": "reference/runbook.md#gateways-reject-new-orders"},
        "PAYMENTS": {name: f"reference/payments.md#{name}" for name in PAYMENTS_HEADINGS},
    }

    def page(name, target):
        sections = (f"## {old.replace('-', ' ').capitalize()}\n\nSee [{new}]({new}).\n\n" for old, new in headings.get(name, {}).items())
        return f"This page is now [{target}]({target}). The manual has [an index](README.md).\n\n{''.join(sections)}"

    return {f"{name}.md": page(name, target) for name, target in PAGES.items()}
