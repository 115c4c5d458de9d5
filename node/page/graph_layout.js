// graph_layout.js - places the boxes and arrows of a dependency graph in layers, with dagre. Loaded on demand.
import { Graph, layout } from "@dagrejs/dagre";

// Returns an SVG path through the first and the last point, rounded at the points in between.
function pathOf([first, ...points]) {
    const curves = points.slice(0, -1).map(({ x, y }, i) => `Q${x},${y} ${(x + points[i + 1].x) / 2},${(y + points[i + 1].y) / 2}`);
    return `M${first.x},${first.y} ${curves.join(" ")} L${points.at(-1).x},${points.at(-1).y}`;
}

// `edges` is [{ from, to, label }] and `box` is { width, height }, in pixels. Returns { width, height, boxes, arrows },
// with the centre { name, x, y } of each box, and each edge extended by its path and the position of its label.
export function place(names, edges, box, isVertical) {
    const graph = new Graph({ multigraph: true }), idOf = (name) => `job ${name}`; // a job may be called "constructor"
    graph.setGraph({ rankdir: isVertical ? "TB" : "LR", nodesep: 14, ranksep: 32, marginx: 4, marginy: 4 });
    names.forEach((name) => graph.setNode(idOf(name), { ...box, name }));
    edges.forEach((edge, i) => graph.setEdge(idOf(edge.from), idOf(edge.to), { ...edge, ...(edge.label && { width: 56, height: 16, labelpos: "c" }) }, `${i}`));
    layout(graph);
    const arrows = graph.edges().map((id) => graph.edge(id)).map((edge) => ({ ...edge, path: pathOf(edge.points) }));
    const boxes = names.map((name) => graph.node(idOf(name))).sort((a, b) => (isVertical ? a.y - b.y : a.x - b.x));
    return { ...graph.graph(), boxes, arrows };
}
