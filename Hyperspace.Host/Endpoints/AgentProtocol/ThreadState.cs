using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>The immutable state of a thread, consisting of its messages and the data that its runs returned.</summary>
/// <param name="Messages">The messages of the conversation.</param>
/// <param name="Values">The data values by name, each as JSON text.</param>
internal sealed record ThreadState(ImmutableList<ChatMessage> Messages, ImmutableDictionary<string, string> Values)
{
    private const string MessagesName = "messages";

    /// <summary>The state of a thread that has no messages or values.</summary>
    public static ThreadState Empty { get; } = new([], ImmutableDictionary.Create<string, string>(StringComparer.Ordinal));

    /// <summary>Returns the state with a run's input messages appended.</summary>
    public ThreadState WithInput(TaskView run) => this with { Messages = Messages.AddRange(GetInputMessages(run)) };

    /// <summary>Returns the state after a run. A run that did not complete successfully leaves the state unchanged.</summary>
    public ThreadState After(TaskView run) =>
        run.Status == WorkStatus.Completed
            ? WithInput(run) is var withInput && GetReply(run) is { } reply
                ? withInput.Merge([reply], GetData(run))
                : withInput
            : this;

    /// <summary>Merges messages and values into the state, replacing messages with the same id and values with the same name.</summary>
    public ThreadState Merge(IEnumerable<ChatMessage> messages, JsonObject? values)
    {
        var (all, data) = (Messages, Values);
        foreach (var message in messages)
        {
            var known = all.FindIndex(m => m.Id == message.Id);
            all = known < 0 ? all.Add(message) : all.SetItem(known, message);
        }

        foreach (var (name, value) in values ?? [])
        {
            data = name == MessagesName ? data : data.SetItem(name, value?.ToJsonString(JsonText.Plain) ?? "null");
        }

        return new ThreadState(all, data);
    }

    /// <summary>Converts the state to the JSON that clients expect, an object with the values and a "messages" property.</summary>
    public JsonObject ToJson()
    {
        var json = new JsonObject();
        foreach (var (name, value) in Values.OrderBy(v => v.Key, StringComparer.Ordinal))
        {
            json[name] = StrictJson.ParseNode(value);
        }

        json[MessagesName] = ChatMessage.ToJson(Messages);
        return json;
    }

    /// <summary>Returns a run's reply as an assistant message, or null if the run has not completed.</summary>
    public static ChatMessage? GetReply(TaskView run)
    {
        if (run.Status != WorkStatus.Completed || run.Output is null)
        {
            return null;
        }

        var output = StrictJson.ParseNode(run.Output);
        var text = A2aTaskMapper.GetInputRequest(run)?.Text
            ?? (
                output?.GetValueKind() == JsonValueKind.String ? output.GetValue<string>()
                : run.Steps is [{ Progress: { } progress }] ? progress
                : run.Output
            );
        return new ChatMessage(run.Id.Value, "assistant", text);
    }

    /// <summary>Returns the structured data that a run produced, or null if there is none.</summary>
    public static JsonObject? GetData(TaskView run) =>
        run.Output is null || A2aTaskMapper.GetInputRequest(run) is not null
            ? null
            : StrictJson.ParseNode(run.Output) switch
            {
                JsonObject data => data,
                JsonArray list => new JsonObject { ["output"] = list },
                _ => null,
            };

    private static IEnumerable<ChatMessage> GetInputMessages(TaskView run)
    {
        if (A2aTaskMapper.GetOriginalMessage(run)?["parts"] is not JsonArray parts)
        {
            // A long message is stored only in the task's input, where it follows the earlier messages.
            var text = StrictJson.ParseNode(run.Request.Input) switch
            {
                JsonValue input => input.ToString(),
                JsonObject input => (input["messages"] as JsonArray)?.LastOrDefault()?["content"]?.ToString(),
                _ => null,
            };
            return text is null ? [] : [new ChatMessage($"{run.Id}-0", "user", text)];
        }

        return parts
            .OfType<JsonObject>()
            .Where(part => part["text"] is not null)
            .Select(
                (part, i) =>
                {
                    var metadata = part["metadata"] as JsonObject;
                    return new ChatMessage(
                        metadata?["id"]?.ToString() ?? $"{run.Id}-{i}",
                        ChatMessage.ParseRole(metadata?["role"]?.ToString()),
                        part["text"]!.ToString()
                    );
                }
            );
    }
}
