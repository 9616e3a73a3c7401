# SPDX-License-Identifier: MIT
"""Doxygen's input filter: prints a public header with its plain comments turned into Doxygen's.

python c_comments.py HEADER
"""

import re
import sys
import textwrap
from pathlib import Path

# Only a comment that has its line to itself goes on in the next lines that begin with "//".
COMMENT = re.compile(
    r'^(?P<code> *(?P<word>[^\n" /][^\n"]*?)??)(?P<text>/\*(?s:.*?)\*/|//.*(?(word)|(\n *//.*)*))', re.M
)
BANNER = re.compile(r"^/\* -{9,} (.*?) -+ \*/$", re.M)
# A comment, and the functions that follow it without a gap.
SHARED = re.compile(r"^(/\*\*(?:(?!\*/)(?s:.))*\*/\n)((?:HF_API [^;]*;\n){2,})", re.M)


def without_markers(comment: str) -> str:
    if comment.startswith("//"):
        return re.sub(r"(?m)^ *// ?", "", comment)
    return re.sub(r"(?m)^ *\* ?", "", comment[2:-2].removeprefix(" ")).strip("\n").rstrip()


def is_laid_out(paragraph: str) -> bool:
    """Tell code and tables from prose and lists, which may be wrapped anew."""
    first = paragraph.partition("\n")[0]
    return first.startswith(" ") and not first.startswith(" - ") and bool(re.search(r"  |^ +\d+ ", paragraph))


def as_markup(text: str) -> str:
    parts = []
    for paragraph in re.split(r"\n{2,}", text):
        if re.fullmatch(r"[A-Z][A-Z ,]+", paragraph):
            parts.append(f"<h3>{paragraph.capitalize()}</h3>")
        elif is_laid_out(paragraph):
            parts.append(f"@verbatim\n{paragraph}\n@endverbatim")
        else:
            parts.append(re.sub(r"[\\@<>&#%$]|-{2,3}", r"\\\g<0>", textwrap.dedent(paragraph)))
    return "\n\n".join(parts).replace("@endverbatim\n\n@verbatim\n", "\n")


def convert(comment: re.Match[str]) -> str:
    code, text = comment["code"], without_markers(comment["text"])
    if text.startswith(("SPDX", "NOLINT", "---", "namespace ", "clang-format")) or code.startswith("#endif"):
        return comment[0]
    if not comment["word"]:
        return f"{code}/** {as_markup(text)} */"
    follows_member = code.startswith("#define") or not re.search(r"[({]", code)
    return f"{code}/**< {as_markup(text)} */" if follows_member else comment[0]


def repeat_comment(shared: re.Match[str]) -> str:
    return shared[2].replace("HF_API ", f"{shared[1]}HF_API ")


def main() -> None:
    header = COMMENT.sub(convert, Path(sys.argv[1]).read_text("utf-8"))
    header = header.replace("/** ", "/** @file\n", 1)
    header = SHARED.sub(repeat_comment, header)
    header, groups = BANNER.subn(lambda banner: f"/** @}} */\n/** @name {banner[1].capitalize()}\n@{{ */", header)
    print(header.replace("/** @} */", "", 1) + "/** @} */" if groups else header)


if __name__ == "__main__":
    main()
