"""Code shared by the checks of zk-config/monitoring."""

import json
import os
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
MONITORING = ROOT / "zk-config" / "monitoring"


def prometheus_tool(name):
    folders = f"{ROOT}/.build/lint/prometheus/usr/bin{os.pathsep}{os.environ['PATH']}"
    return shutil.which(name, path=folders) or sys.exit(f"{name} is missing: run zk-config/setup --lint")


def dashboard_queries():
    """Returns the queries of all panels, with values in place of Grafana's variables."""
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    return [
        re.sub(r"\$(ensemble|job|name)", ".*", target["expr"]).replace("$__rate_interval", "5m")
        for panel in panels
        for target in panel.get("targets", [])
    ]
