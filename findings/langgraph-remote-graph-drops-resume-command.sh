#!/usr/bin/env bash
# RemoteGraph in @langchain/langgraph 1.7.5 (npm) does not forward Command({ resume }) when it is a node of another graph.
# Expected: As with a local subgraph, resuming the parent graph delivers the answer to the interrupted subgraph.
# Actual: The parent runs the node again with its original input. The server receives that input a second time and no
#   command, so the answer is lost without an error. The same parent with a local subgraph receives the answer.
# Source: _streamIterator in dist/pregel/remote.js sends a command only if the node's own input is a Command, and
#   _sanitizeConfig removes the __pregel_ keys that hold the parent's resume value.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @langchain/langgraph@1.7.5 @langchain/core@1.5.1
cat > try.mjs <<'JS'
import { Annotation, Command, MemorySaver, START, StateGraph, interrupt } from '@langchain/langgraph';
import { RemoteGraph } from '@langchain/langgraph/remote';
const graphOf = node => new StateGraph(Annotation.Root({ city: Annotation() })).addNode('ask', node).addEdge(START, 'ask');
async function* stream(thread, graph, { input, command }) {
  console.log('server receives', JSON.stringify({ input, command }));
  yield command ? { event: 'values', data: { city: command.resume } } : { event: 'updates', data: { __interrupt__: [{ id: 'a'.repeat(32), value: 'Which city?' }] } };
}
const local = graphOf(() => ({ city: interrupt('Which city?') })).compile();
for (const [name, child] of Object.entries({ local, remote: new RemoteGraph({ graphId: 'ask', client: { runs: { stream } } }) })) {
  const [parent, config] = [graphOf(child).compile({ checkpointer: new MemorySaver() }), { configurable: { thread_id: name } }];
  await parent.invoke({ city: 'unknown' }, config);
  console.log(`${name}: ${(await parent.invoke(new Command({ resume: 'Oslo' }), config)).city}`);
}
JS
diff - <(LANGSMITH_TRACING=false node try.mjs) <<'SEEN' && echo 'Seen again.'
local: Oslo
server receives {"input":{"city":"unknown"}}
server receives {"input":{"city":"unknown"}}
remote: unknown
SEEN
