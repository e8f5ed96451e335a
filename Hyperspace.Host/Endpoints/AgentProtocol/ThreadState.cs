using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>What a thread says after a run: its messages, and the data that its runs gave. Pure.</summary>
/// <param name="Messages">The conversation.</param>
/// <param name="Values">The data.</param>
internal sealed record ThreadState(ImmutableList<ChatMessage> Messages, ImmutableDictionary<string, string> Values)
{
    private const string MessagesName = "messages";

    /// <summary>Of a thread in which nothing was said.</summary>
    public static ThreadState Empty { get; } = new([], ImmutableDictionary.Create<string, string>(StringComparer.Ordinal));

    /// <summary>The state once a run was asked for.</summary>
    public ThreadState Asked(TaskView run) => this with { Messages = Messages.AddRange(AskedBy(run)) };

    /// <summary>The state after a run; one that did not complete changes nothing.</summary>
    public ThreadState After(TaskView run) =>
        run.Status == WorkStatus.Completed
            ? Asked(run) is var asked && AnswerOf(run) is { } answer
                ? asked.With([answer], DataOf(run))
                : asked
            : this;

    /// <summary>The state with what a client says of it: messages of a known id are replaced, and so are values of a known name.</summary>
    public ThreadState With(IEnumerable<ChatMessage> messages, JsonObject? values)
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

    /// <summary>As clients read it: the data, with the messages among it.</summary>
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

    /// <summary>What a run answered; null before it has completed.</summary>
    public static ChatMessage? AnswerOf(TaskView run)
    {
        if (run.Status != WorkStatus.Completed || run.Output is null)
        {
            return null;
        }

        var output = StrictJson.ParseNode(run.Output);
        var text = AgentTask.QuestionOf(run)?.Text
            ?? (
                output?.GetValueKind() == JsonValueKind.String ? output.GetValue<string>()
                : run.Steps is [{ Progress: { } said }] ? said
                : run.Output
            );
        return new ChatMessage(run.Id.Value, "assistant", text);
    }

    /// <summary>The data that a run gave; null: none.</summary>
    public static JsonObject? DataOf(TaskView run) =>
        run.Output is null || AgentTask.QuestionOf(run) is not null
            ? null
            : StrictJson.ParseNode(run.Output) switch
            {
                JsonObject data => data,
                JsonArray list => new JsonObject { ["output"] = list },
                _ => null,
            };

    private static IEnumerable<ChatMessage> AskedBy(TaskView run)
    {
        if (AgentTask.MessageOf(run)?["parts"] is not JsonArray parts)
        {
            // A long message is kept as the task's input only, after what was said before.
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
                        ChatMessage.RoleOf(metadata?["role"]?.ToString()),
                        part["text"]!.ToString()
                    );
                }
            );
    }
}
