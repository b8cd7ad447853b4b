# SPDX-License-Identifier: MIT OR Apache-2.0
"""The sources of a component are compiled in batches (cmake/VarveUnity.cmake), so each may see
what the others keep in their unnamed namespaces. Such a name must mean one thing there:
otherwise a call could quietly go to a neighbour's overload, or a new file break the build of two
old ones. Reads sources as clang-format leaves them: a declaration begins in the first column."""
import collections
import re

UNNAMED = re.compile(r"^namespace \{\n([^\n]*\n(?=\}$)|.*?(?=^\}  // namespace$))", re.S | re.M)
RAW_STRING = re.compile(r'R"(\w*)\(.*?\)\1"', re.S)
DECLARATION = re.compile(r"^[A-Za-z\[].*(?:(?<![;{,(=])\n    \w.*)?", re.M)
NO_NAME = re.compile(
    r"template|static_assert|using (namespace|enum)|using [\w:]+;|namespace|[A-Z_]+\(")
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{$", re.M)
NO_CODE = re.compile(r'//.*|"(?:\\.|[^"\\\n])*"')
DECORATION = re.compile(r"\[\[.*?\]\]|__attribute__\(\(.*?\)\)+|<[^<>]*>")


def declarations(text):
    """(name, line) of what is declared at namespace scope."""
    for line in DECLARATION.findall(RAW_STRING.sub('""', text)):
        bare = line
        while DECORATION.search(bare):
            bare = DECORATION.sub("", bare)
        name = (re.match(r"(?:struct|class|enum class|enum) ([\w:]+)", bare)
                or re.search(r"([\w:~]+) ?[({=\[;]", bare))
        if name and not NO_NAME.match(line) and "::" not in name[1]:
            yield name[1], line


def clashes(texts):
    """(path, breach) for the sources and headers of one folder, given as a dict by path."""
    owners = collections.defaultdict(dict)
    for path, text in texts.items():
        seen = text if path.suffix == ".hpp" else "".join(UNNAMED.findall(text))
        for name, line in declarations(seen):
            owners[name][path] = line
    for name, lines in sorted(owners.items()):
        private = [path for path in lines if path.suffix == ".cpp"]
        if not private or len(lines) == 1:
            continue
        if len(set(lines.values())) == 1 and lines[private[0]].startswith("using "):
            continue  # an alias may be repeated
        others = ", ".join(path.name for path in lines if path != private[0])
        yield private[0], f"its private name {name} is also one of {others}"


def namespace_of(text):
    found = NAMESPACE.search(text)
    return f"{found[1]}::" if found else ""


def shared_names(texts):
    """What the headers among `texts` declare: the namespaces of each name."""
    out = collections.defaultdict(set)
    for path, text in texts.items():
        for name, _ in declarations(text if path.suffix == ".hpp" else ""):
            out[name].add(namespace_of(text))
    return out


def hidden(texts, shared):
    """(path, breach) for private names that hide a name of `shared` from a neighbour."""
    code = {path: NO_CODE.sub("", text) for path, text in texts.items()}
    for path, text in texts.items():
        for name in dict(declarations("".join(UNNAMED.findall(text)))):
            if not any(namespace_of(text).startswith(outer) for outer in shared.get(name, ())):
                continue
            call = "" if re.match("[A-Z]|k_", name) else r"\("
            used = re.compile(rf"(?<![\w.>:]){name}\b{call}")
            users = [other.name for other in texts if other != path and used.search(code[other])]
            if users:
                yield path, f"its private name {name} hides that of a header from {users[0]}"
