#!/usr/bin/env python3
"""Tests the papers' claims: runs the studies in bench/claims, and makes a page of their verdicts.

A main claim about accuracy is tested on both stand-ins, which first have to pass their gate. After
an interrupt, the same command continues. The status is 1 if a claim has no result.
"""

import argparse
import html
import os
import re
import sys
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from stand_in_gate import GateError, passes_gate
from stand_ins import (
    ROOT,
    STAND_INS,
    STOPPED,
    Table,
    on_text,
    read_toml,
    swept_tables,
    write_study,
)

STUDIES = ROOT / "bench/claims"
LACKS: dict[str, str] = read_toml(STUDIES / "inputs/lacks.toml")
# A stand-in passes its gate only if these claims hold on it, so it is no evidence for them.
CALIBRATIONS = {"a batch of 8,192 is as accurate as one of 256", "Pipe-SGD with 8 bits loses no accuracy"}


class Result(NamedTuple):
    basis: str  # a stand-in, or "simulated"
    here: str
    verdict: str
    reason: str

    def lacking(self, evidence: str) -> "Result":
        """The figure stands, and so does its range over the assumptions."""
        if self.verdict in ("no result", "not tested"):
            return self
        gains = re.search("; with the assumptions.*", self.reason)
        return self._replace(verdict="undecided", reason=f"it lacks {evidence}{gains[0] if gains else ''}")

    def figure(self) -> str:
        tolerance = re.match(r"within [\d.]+ %", self.reason) if self.verdict == "agrees" else None
        return self.here + (f", which is {tolerance[0]}" if tolerance else "")


class Claim(NamedTuple):
    text: str
    published: str
    results: list[Result]

    def is_calibration(self, result: Result) -> bool:
        return self.text in CALIBRATIONS and result.verdict != "not tested"

    def verdict(self) -> str:
        """Where the stand-ins differ, only what both show counts."""
        if any(each.verdict == "no result" for each in self.results):
            return "no result"
        verdicts = {each.verdict for each in self.results if not self.is_calibration(each)}
        if verdicts == {"agrees", "direction only"}:
            return "direction only"
        return verdicts.pop() if len(verdicts) == 1 else "undecided"

    def basis(self, result: Result) -> str:
        return result.basis + (" (a calibration)" if self.is_calibration(result) else "")

    def statement(self) -> str:
        figure = f" ({self.published})" if self.published else ""
        return f"{self.text}{figure}"

    def outcome(self) -> str:
        """Our figures and, for a verdict that is open, what the study lacks."""
        parts = []
        shared_lack = LACKS.get(self.text)
        for result in self.results:
            lack = re.search(r"it lacks ([^;]*)", result.reason)
            own_lack = f"the study lacks {lack[1]}" if lack and not (shared_lack and result.here) else ""
            place = "Simulated" if result.basis == "simulated" else f"On {self.basis(result)}"
            parts.append(f"{place}: {', but '.join(filter(None, [result.figure(), own_lack])) or result.reason}.")
        if shared_lack:
            parts.append(f"The study lacks {shared_lack}.")
        elif self.verdict() == "undecided" and not any("it lacks" in each.reason for each in self.results):
            parts.append("The tasks disagree, so the study lacks the paper's own task.")
        return " ".join(parts)


class Paper(NamedTuple):
    study: str
    name: str
    claims: list[Claim]  # The main claim comes first.


def concerns_accuracy(finding: Table) -> bool:
    return finding.get("less", finding.get("equal")) in ("error", "time_to_target")


def rules_on_text(file: Path) -> Table:
    return dict(read_toml(STUDIES / "inputs/on_text.toml").get(file.stem, {}))


def variants_of(file: Path, folder: Path) -> dict[str, tuple[Path, list[int]]]:
    """For each stand-in on which the study runs, its file, and which of the findings that has."""
    study = read_toml(file)
    findings = study["findings"]
    variants = {"teacher": (file, list(range(len(findings))))}
    rules = rules_on_text(file)
    places = [place for place, finding in enumerate(findings)
              if concerns_accuracy(finding) and (place == 0 or rules.get("all_claims"))]
    if places and "lacks" not in rules:
        text = on_text(study | {"findings": [findings[place] for place in places]}, STUDIES / "inputs/text.toml")
        variants["text"] = write_study(text, folder / "text" / file.name), places
    return variants


def run_study(program: Path, file: Path, folder: Path) -> Paper:
    study = read_toml(file)
    findings = study["findings"]
    results: list[list[Result]] = [[] for _ in findings]
    texts = [str(finding.get("claim", "")) for finding in findings]
    for stand_in, (variant, places) in variants_of(file, folder).items():
        missing = {"claim": "", "here": "", "verdict": "no result", "reason": "the study has no report"}
        rows = swept_tables(program, variant, folder / stand_in).get("verdicts", [missing] * len(places))
        for place, row in zip(places, rows, strict=True):
            texts[place] = texts[place] or row["claim"]
            results[place].append(Result(stand_in if concerns_accuracy(findings[place]) else "simulated",
                                         row["here"] or "", row["verdict"], row["reason"]))
    if lack := rules_on_text(file).get("lacks"):
        results[0].append(Result("text", "", "not tested", f"it lacks {lack}"))
    claims = [Claim(text, finding.get("published", ""),
                    [each.lacking(LACKS[text]) for each in own] if text in LACKS else own)
              for text, finding, own in zip(texts, findings, results, strict=True)]
    return Paper(file.stem, study["published"]["source"].split(",")[0], claims)


def summary(papers: list[Paper]) -> str:
    counts = Counter(paper.claims[0].verdict() for paper in papers)
    return ("Verdicts of the main claims: "
            + ", ".join(f"{verdict} {count}" for verdict, count in sorted(counts.items())) + ".\n")


def markdown(papers: list[Paper]) -> str:
    rows = [["paper", "verdict", "its main claim", "our result"], ["---"] * 4]
    rows += [[f"[{paper.name}](../bench/claims/{paper.study}.toml)", paper.claims[0].verdict(),
              paper.claims[0].statement(), paper.claims[0].outcome()] for paper in papers]
    return summary(papers) + "\n" + "".join(f"| {' | '.join(row)} |\n" for row in rows)


def page_rows(paper: Paper) -> list[str]:
    rows = []
    for claim in paper.claims:
        shared = [paper.name, claim.text, claim.published, claim.verdict()]
        start = "".join(f'<td rowspan="{len(claim.results)}">{html.escape(each)}' for each in shared)
        for result in claim.results:
            report = f"{'text' if result.basis == 'text' and result.verdict != 'not tested' else 'teacher'}/{paper.study}/index.html"
            rows.append(f'{start}<td><a href="{html.escape(report)}">{claim.basis(result)}</a>'
                        + "".join(f"<td>{html.escape(each)}" for each in result[1:]))
            start = ""
    return rows


def page(papers: list[Paper]) -> str:
    headings = ("paper", "claim", "published", "verdict", "basis", "here", "verdict there", "reason")
    rows = ["".join(f"<th>{heading}" for heading in headings)]
    rows += [row for paper in papers for row in page_rows(paper)]
    title = "Do the papers' claims hold here?"
    return (f'<!doctype html><html lang="en"><meta charset="utf-8"><title>{title}</title>\n'
            "<style>body {font-family: sans-serif} table {border-collapse: collapse}\n"
            "td, th {padding: .4em; text-align: left; border-top: 1px solid #ccc}</style>\n"
            f"<h1>{title}</h1><p>{summary(papers)}Each paper's first claim is its main one. Time, energy "
            "and memory are simulated; errors are those of two small stand-ins.</p><table>\n"
            + "".join(f"<tr>{row}\n" for row in rows) + "</table></html>\n")


def write_manual(papers: list[Paper]) -> None:
    file = ROOT / "docs/papers.md"
    text, places = re.subn(r"(?<=\n### Verdicts\n\n).*?(?=\n#)", lambda _: markdown(papers),
                           file.read_text(), flags=re.DOTALL)
    if places != 1:
        sys.exit(f"{file}: needs one section called Verdicts")
    file.write_text(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="such as build/release")
    parser.add_argument("studies", nargs="*", type=Path, help="study files; default: all")
    parser.add_argument("--to", type=Path, default=ROOT / "build/claims", help="folder of results")
    parser.add_argument("--write", action="store_true", help="renew the table in docs/papers.md")
    options = parser.parse_args()
    if options.write and options.studies:
        parser.error("--write needs all studies")
    program = options.build.resolve() / "bin/parajoule"
    for file in (program, *options.studies):
        if not file.is_file():
            parser.error(f"{file}: no such file")
    studies = [study.resolve() for study in options.studies or sorted(STUDIES.glob("*.toml"))]
    if any(concerns_accuracy(each) for study in studies for each in read_toml(study)["findings"]):
        for name in STAND_INS:
            if not passes_gate(program, STUDIES / f"inputs/{name}.toml", options.to / "gate",
                               len(os.sched_getaffinity(0))):
                sys.exit(f"the stand-in {name} fails its gate, so it cannot judge a paper")
    papers = [run_study(program, study, options.to.resolve()) for study in studies]
    (options.to / "index.html").write_text(page(papers))
    (options.to / "verdicts.md").write_text(markdown(papers))
    print(f"\n{summary(papers)}The page is {options.to / 'index.html'}")
    if any(claim.verdict() == "no result" for paper in papers for claim in paper.claims):
        return 1
    if options.write:
        write_manual(papers)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except GateError as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit(STOPPED)
