#!/usr/bin/env python3
"""Prints inputs for Flux's variable substitution as JSON lines: first the variables, and then one case per line.

recorded.jsonl has the first 1,000 cases of seed 1. Each has the `output` or the `error` of `envsubst.Eval` in
github.com/fluxcd/pkg at commit e2cfd1a2, in strict mode. A panic is recorded as an error, without its numbers.
"""

import argparse
import json
import random

VARIABLES = {"A": "shop", "B": "Ab/cd/ab.tar.gz", "EMPTY": "", "N": "2", "city": "Zürich", "_x1": "a*b $A"}
NAMES = [*VARIABLES] * 5 + ["UNSET", "UNSET", "1", "é", "", "a-b", "a.b", "@", "hosts[@]"]
OPERATORS = ":= :- :? :+ = - + : : , ,, ^ ^^ ,^ / // /# /% # ## % %%".split()
WORDS = r"a b ab sh op o . / * * ? */ .* [a-s] [^a] ]p[ [ \ \/ \\ $ $$ { } : - ü 0 1 3 99".split() + [" ", "\n", " -2"]


def word(rng: random.Random, depth: int) -> str:
    if depth < 3 and rng.random() < 0.15:
        return expression(rng, depth + 1)
    return "".join(rng.choices(WORDS, k=rng.choice([0, 1, 1, 1, 1, 1, 2, 3])))


def expression(rng: random.Random, depth: int) -> str:
    name, operator = rng.choice(NAMES), rng.choice(OPERATORS)
    if rng.random() < 0.2:
        return "${" + rng.choice(["", "", "#"]) + name + "}"
    if operator == ":":
        arguments = ":".join(rng.choices(["0", "1", "2", "9", "-1", "${N}", word(rng, depth)], k=rng.randint(1, 2)))
    elif operator[0] == "/":
        arguments = word(rng, depth) + "/" + word(rng, depth)
    else:
        arguments = "" if operator[0] in ",^" else word(rng, depth)
    return "${" + name + operator + arguments + "}"


def case(rng: random.Random) -> str:
    text = word(rng, 0) + expression(rng, 0) + word(rng, 0)
    at = rng.randrange(len(text))
    damaged = [text[:at], text[:at] + text[at + 1 :], text[:at] + rng.choice(WORDS) + text[at:]]
    return rng.choice(damaged) if rng.random() < 0.2 else text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=5000)
    args = parser.parse_args()
    rng = random.Random(args.seed)
    print(json.dumps(VARIABLES))
    for _ in range(args.count):
        print(json.dumps({"input": case(rng)}))


if __name__ == "__main__":
    main()
