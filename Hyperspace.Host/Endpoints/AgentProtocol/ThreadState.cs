using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A run's question and a client's answer to it. A task retains only its open questions, so the thread stores the answered ones.</summary>
/// <param name="TaskId">The id of the run's task.</param>
/// <param name="Messages">The question, followed by the answer.</param>
internal sealed record ThreadAnswer(string TaskId, IReadOnlyList<ChatMessage> Messages);

/// <summary>The immutable state of a thread, consisting of its messages and the data that its runs returned.</summary>
/// <param name="Messages">The messages of the conversation.</param>
/// <param name="Values">The data values by name, each as JSON text.</param>
/// <param name="Answers">The answered questions of the thread's runs. They are added to the messages when their run is applied to the state.</param>
internal sealed record ThreadState(ImmutableList<ChatMessage> Messages, ImmutableDictionary<string, string> Values, IReadOnlyList<ThreadAnswer> Answers)
{
    private const string MessagesName = "messages";

    /// <summary>The state of a thread that has no messages or values.</summary>
    public static ThreadState Empty { get; } = new([], ImmutableDictionary.Create<string, string>(StringComparer.Ordinal), []);

    /// <summary>Returns the state with a run's input messages, answered questions and open questions.</summary>
    public ThreadState WithInput(TaskView run) =>
        Merge(
            [
                .. ProtocolRunMapper.GetInputMessages(run),
                .. Answers.Where(answer => answer.TaskId == run.Id.Value).SelectMany(answer => answer.Messages),
                .. RunInterrupt.GetAll(run).Select(interrupt => interrupt.ToMessage()),
            ],
            null
        );

    /// <summary>Returns the state after a run has completed or has been interrupted by a question. Any other run leaves the state unchanged.</summary>
    public ThreadState After(TaskView run) =>
        run.Status switch
        {
            WorkStatus.Completed => WithInput(run).Merge(RunReply.Create(run) is { } reply ? [reply] : [], RunReply.GetValues(run)),
            WorkStatus.InputRequired => WithInput(run),
            _ => this,
        };

    /// <summary>Returns the values that a client receives when a run ends or is interrupted: the state after the run, and its interrupts.</summary>
    public JsonObject GetValuesAfter(TaskView run)
    {
        var json = After(run).ToJson();
        if (run.Status == WorkStatus.InputRequired)
        {
            json[RunInterrupt.Key] = RunInterrupt.ToJson(run);
        }

        return json;
    }

    /// <summary>Merges messages and values into the state, replacing messages with the same id and values with the same name.</summary>
    public ThreadState Merge(IEnumerable<ChatMessage> messages, JsonObject? values)
    {
        var all = Messages;
        var data = Values;
        foreach (var message in messages)
        {
            var known = all.FindIndex(m => m.Id == message.Id);
            all = known < 0 ? all.Add(message) : all.SetItem(known, message);
        }

        foreach (var (name, value) in values ?? [])
        {
            if (name != MessagesName)
            {
                data = data.SetItem(name, value?.ToJsonString(JsonText.Plain) ?? "null");
            }
        }

        return this with
        {
            Messages = all,
            Values = data,
        };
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
}
