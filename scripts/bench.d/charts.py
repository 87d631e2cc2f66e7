"""Bar charts in SVG, for the manual."""

WIDTH, LEFT, RIGHT, TOP, BAR, GAP = 720, 270, 80, 48, 16, 14
COLOURS = ["#0f766e", "#9ca3af"]


def bars(title, series, rows, shown):
    """Each row is a label with a value for each series. The axis begins at zero, and each bar has its value beside it."""
    step = BAR * len(series) + GAP
    scale = (WIDTH - LEFT - RIGHT) / max(value for _, *values in rows for value in values)
    parts = ['<rect width="100%" height="100%" fill="#fff"/>', f'<text x="16" y="26" font-weight="bold">{title}</text>']
    for at, name in enumerate(series):
        x = LEFT + 110 * at
        parts.append(f'<rect x="{x}" y="15" width="12" height="12" fill="{COLOURS[at]}"/><text x="{x + 18}" y="26">{name}</text>')
    for line, (label, *values) in enumerate(rows):
        top = TOP + line * step
        parts.append(f'<text x="{LEFT - 10}" y="{top + BAR + 4}" text-anchor="end">{label}</text>')
        for at, value in enumerate(values):
            y, length = top + at * BAR, max(value * scale, 1)
            parts.append(f'<rect x="{LEFT}" y="{y}" width="{length:.1f}" height="{BAR - 2}" fill="{COLOURS[at]}"/>')
            parts.append(f'<text x="{LEFT + length + 6:.1f}" y="{y + BAR - 4}">{shown(value)}</text>')
    size = f'width="{WIDTH}" height="{TOP + step * len(rows)}"'
    return f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12" fill="#1f2937">\n' + "\n".join(parts) + "\n</svg>\n"
