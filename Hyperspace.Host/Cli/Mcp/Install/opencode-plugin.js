// Adds the team's lessons to opencode's context. Written by 'hyperspace mcp install', which overwrites this file.
import { execFile } from "node:child_process";

const [program, ...args] = HOOK_COMMAND;
const maxCachedErrors = 1024;

export const Hyperspace = async ({ directory }) => {
  // Sends an event to the local peer. Resolves to the text to add, which is empty if the peer is unavailable.
  const send = (session, name, fields) =>
    new Promise((resolve, reject) => {
      const child = execFile(program, args, { windowsHide: true }, (error, output) => (error ? reject(error) : resolve(output)));
      child.stdin.on("error", reject).end(JSON.stringify({ session_id: session, cwd: directory, hook_event_name: name, ...fields }));
    })
      .then((output) => (output ? `\n\n${JSON.parse(output).hookSpecificOutput.additionalContext}` : ""))
      .catch(() => "");

  // The text for each tool call that threw. opencode does not store that text, so it is added to every model request.
  const errors = new Map();

  return {
    "chat.message": async ({ sessionID }, { message, parts }) => {
      const prompt = parts.flatMap((part) => (part.type === "text" && !part.synthetic ? [part.text] : [])).join("\n");
      const text = await send(sessionID, "UserPromptSubmit", { prompt });
      // Parts are sorted by ID.
      if (text) parts.push({ id: `${parts.at(-1).id}h`, sessionID, messageID: message.id, type: "text", synthetic: true, text: text.trim() });
    },

    "tool.execute.after": async ({ tool, sessionID, args }, result) => {
      const error = tool === "bash" && result?.metadata?.exit !== 0 ? result?.output : undefined;
      // The peer reads only the results of its own tools.
      const response = tool.startsWith("hyperspace_") ? result : undefined;
      const text = await send(sessionID, "PostToolUse", { tool_name: tool, tool_input: { command: args?.command }, tool_response: response, error });
      if (text && Array.isArray(result?.content)) result.content.push({ type: "text", text });
      else if (text && typeof result?.output === "string") result.output += text;
    },

    // tool.execute.after does not run for a tool that throws.
    "experimental.chat.messages.transform": async (_, { messages }) => {
      for (const message of messages) {
        for (const part of message.parts.filter((part) => part.type === "tool" && part.state.status === "error")) {
          if (message === messages.at(-1) && !errors.has(part.id)) {
            errors.set(part.id, await send(part.sessionID, "PostToolUseFailure", { tool_name: part.tool, error: part.state.error }));
            if (errors.size > maxCachedErrors) errors.delete(errors.keys().next().value);
          }

          part.state.error += errors.get(part.id) ?? "";
        }
      }
    },
  };
};
