"""Text for reports."""


def printable(text: str) -> str:
    """Control characters would command the terminal, and invisible ones would hide a difference."""
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}" + ("" if count == 1 else "s")
