// Adds the team's lessons to opencode's context. Written by 'hyperspace mcp install', which overwrites this file.
import { execFile } from "node:child_process";

const [program, ...args] = HOOK_COMMAND;
args.push("-H", `Hyperspace-Hooks: ${process.env.HYPERSPACE_HOOKS ?? ""}`);

// Stores a value in a bounded map.
function remember(map, key, value) {
  map.set(key, value);
  if (map.size > 1024) map.delete(map.keys().next().value);
}

export const Hyperspace = async ({ directory }) => {
  // The latest prompt of each session, for a peer that has missed it, and the parent of each subagent's session.
  const [prompts, parents] = [new Map(), new Map()];

  // Sends an event to the local peer. Resolves to the text to add, which is empty if the peer is unavailable.
  const send = (session, name, fields) =>
    new Promise((resolve, reject) => {
      const child = execFile(program, args, { windowsHide: true }, (error, output) => (error ? reject(error) : resolve(output)));
      const ids = parents.has(session) ? { session_id: parents.get(session), agent_id: session } : { session_id: session };
      child.stdin.on("error", reject).end(JSON.stringify({ ...ids, cwd: directory, hook_event_name: name, prompt: prompts.get(session), ...fields }));
    })
      .then((output) => output && JSON.parse(output).hookSpecificOutput)
      .then((output) => output && `\n\n${output.additionalContext ?? output.permissionDecisionReason}`)
      .catch(() => "");

  // The text for each tool call that threw and for each compaction. opencode does not store that text, so it is added to every model request.
  const added = new Map();

  return {
    event: async ({ event }) => {
      if (event?.type === "session.created" && event.properties.info.parentID) remember(parents, event.properties.info.id, event.properties.info.parentID);
    },

    "chat.message": async ({ sessionID }, { message, parts }) => {
      const prompt = parts.flatMap((part) => (part.type === "text" && !part.synthetic ? [part.text] : [])).join("\n");
      remember(prompts, sessionID, prompt);
      const text = await send(sessionID, "UserPromptSubmit");
      // Parts are sorted by ID.
      if (text) parts.push({ id: `${parts.at(-1).id}h`, sessionID, messageID: message.id, type: "text", synthetic: true, text: text.trim() });
    },

    "tool.execute.before": async ({ tool, sessionID }, { args }) => {
      const reason = await send(sessionID, "PreToolUse", { tool_name: tool, tool_input: args });
      if (reason) throw new Error(reason.trim());
    },

    "tool.execute.after": async ({ tool, sessionID, args }, result) => {
      const error = tool === "bash" && result?.metadata?.exit !== 0 ? result?.output : undefined;
      // The peer reads only the results of commands and of its own tools.
      const response = tool.startsWith("hyperspace_") ? result : tool === "bash" ? result?.output : undefined;
      const text = await send(sessionID, "PostToolUse", { tool_name: tool, tool_input: { command: args?.command }, tool_response: response, error });
      if (text && Array.isArray(result?.content)) result.content.push({ type: "text", text });
      else if (text && typeof result?.output === "string") result.output += text;
    },

    // tool.execute.after does not run for a tool that throws.
    "experimental.chat.messages.transform": async (_, { messages }) => {
      for (const message of messages) {
        const summary = message.info?.summary === true && message.parts.findLast((part) => part.type === "text");
        if (summary) {
          if (!added.has(summary.id)) remember(added, summary.id, await send(summary.sessionID, "SessionStart", { source: "compact" }));
          summary.text += added.get(summary.id);
        }

        for (const part of message.parts.filter((part) => part.type === "tool" && part.state.status === "error")) {
          if (message === messages.at(-1) && !added.has(part.id)) {
            const failure = { tool_name: part.tool, tool_input: part.state.input, error: part.state.error };
            remember(added, part.id, await send(part.sessionID, "PostToolUseFailure", failure));
          }

          part.state.error += added.get(part.id) ?? "";
        }
      }
    },
  };
};
