"""Compiles additional modules against the package's debug build, so that the library is never built twice."""
import hashlib
import json
import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
DEBUG = ROOT / ".build/debug"
# The options of SwiftPM that decide what the source code means. Each of these is followed by a value.
OPTIONS = {"-Xcc", "-Xfrontend", "-swift-version", "-enable-upcoming-feature", "-package-name", "-module-cache-path"}


class Builder:
    """Builds into `folder`, and compiles a module again only if its sources or the modules before it have changed."""

    def __init__(self, folder: Path, targets: list[str], skips_build: bool) -> None:
        """Builds `targets` with SwiftPM, unless `skips_build`. The additional modules can import these and their dependencies."""
        self.skips_build: bool = skips_build
        for target in targets:
            self._build("--target", target)
        plan = json.loads((DEBUG / "description.json").read_text())
        self.commands = {
            command["moduleName"]: command
            for command in plan["swiftCommands"].values()
            if not command["tempsPath"].endswith("-tool.build")
        }
        modules = {module for target in targets for module in [target, *plan["targetDependencyMap"][target]]}
        self.libraries = [path for module in sorted(modules) for path in self._objects(module)]
        self.folder = folder
        self.library_state = "".join(f"{path} {path.stat().st_mtime_ns}\n" for path in self.libraries)
        self.states: dict[str, str] = {}
        folder.mkdir(parents=True, exist_ok=True)

    def add_executable(self, product: str) -> None:
        """Links to one of the package's current executables from the folder, where the tests look for it."""
        self._build("--product", product)
        link: Path = self.folder / product
        link.unlink(missing_ok=True)
        link.symlink_to(DEBUG / product)

    def _build(self, *selection: str) -> None:
        if self.skips_build:
            return
        # The second variable adds the slow test targets to the manifest, whose options `compile` needs.
        environment = {**os.environ, "SWIFT_DETERMINISTIC_HASHING": "1", "ZOOKEEPER_LOCKS_TESTS": "all"}
        command = ["swift", "build", "--quiet", "--build-system", "native", *selection]
        subprocess.run(command, cwd=ROOT, env=environment, check=True)

    def _objects(self, module: str) -> list[Path]:
        if module in self.commands:
            return [Path(path) for path in self.commands[module]["objects"]]
        return sorted((DEBUG / f"{module}.build").rglob("*.o"))

    def _options(self, module: str) -> list[str]:
        arguments = iter(self.commands[module]["otherArguments"])
        options = []
        for argument in arguments:
            if argument in OPTIONS:
                options += [argument, next(arguments)]
            elif argument.startswith("-D"):
                options.append(argument)
        return options

    def compile(self, module: str, sources: list[Path], like: str) -> Path:
        """Compiles a module with the options of the package's target `like`, and returns its object file."""
        output, stamp = self.folder / f"{module}.o", self.folder / f"{module}.stamp"
        command = ["swiftc", "-c", "-wmo", "-Onone", "-parse-as-library", "-suppress-warnings", "-module-name", module]
        command += ["-I", str(self.folder), "-I", str(DEBUG / "Modules"), *self._options(like), *map(str, sources)]
        command += ["-o", str(output), "-emit-module-path", str(self.folder / f"{module}.swiftmodule")]
        text = "".join(source.read_text() for source in sources)
        imported = [state for name, state in self.states.items() if f"import {name}\n" in text]
        state = hashlib.sha256(repr([self.library_state, imported, command, text]).encode()).hexdigest()
        if not stamp.exists() or stamp.read_text() != state:
            print(f"compiling {module}", flush=True)
            stamp.unlink(missing_ok=True)
            subprocess.run(command, check=True)
            stamp.write_text(state)
        self.states[module] = state
        return output

    def link(self, name: str, objects: list[Path], main: str = "main") -> Path:
        """Links an executable from `objects` and the libraries, and returns its path. `main` is its entry point."""
        output, inputs = self.folder / name, self.folder / f"{name}.objects"
        inputs.write_text("".join(f'"{path}"\n' for path in objects + self.libraries))
        # BoringSSL, which the SwiftNIO transport uses, needs the C++ library.
        options = ["--strip-debug", "-lstdc++"] + ([] if main == "main" else [f"--defsym=main={main}"])
        command = ["swiftc", f"@{inputs}", "-o", str(output)] + [part for x in options for part in ("-Xlinker", x)]
        subprocess.run(command, check=True)
        return output
