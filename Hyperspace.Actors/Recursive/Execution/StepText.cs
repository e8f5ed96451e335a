using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>A range of text that the task's journal already has. Positions count UTF-16 code units.</summary>
/// <param name="At">The position in the stored input at which to insert the range.</param>
/// <param name="Source">The step whose output has the text, <c>input</c> for the task's input, or the step's own ID for its input in the plan.</param>
/// <param name="Start">The position in the source.</param>
/// <param name="Length">The length of the range.</param>
internal sealed record TextCopy(int At, string Source, int Start, int Length);

/// <summary>
/// Delta-encodes a step's input against the text that its task already stores. Resolving the input again would be simpler, but a resumed call needs exactly
/// the same parameters, also after an upgrade that builds them differently.
/// </summary>
internal static class StepText
{
    private const int AnchorLength = 64;
    private const int MinLength = 512;

    // Bounds the work for an input that shares little with its sources, to this many characters searched for each of its own.
    private const int SearchEffort = 256;

    /// <summary>Returns a long input with the spacing and escapes that steps use. Invalid JSON is left for validation to reject.</summary>
    public static string Normalize(string input)
    {
        try
        {
            var normal = input.Length is < MinLength or > TaskLimits.MaxInputBytes ? input : StrictJson.ParseNode(input).ToText();
            return Encoding.UTF8.GetByteCount(normal) > TaskLimits.MaxInputBytes ? input : normal;
        }
        catch (JsonException)
        {
            return input;
        }
    }

    /// <summary>Returns an event in the form in which it is persisted.</summary>
    public static TaskEvent Pack(TaskState? task, TaskEvent evt)
    {
        if (task is null || evt is not TaskEvents.StepStarted { Input: { Length: >= MinLength } input } started)
        {
            return evt;
        }

        string[] sources = [.. task.GetStep(started.StepId).Step.After, started.StepId, StepInput.TaskInputId];
        var effort = (long)input.Length * SearchEffort;
        var rest = new StringBuilder();
        var copies = new List<TextCopy>();
        var done = 0;
        for (var at = 0; at + AnchorLength <= input.Length && effort > 0; at = Math.Max(done, at + AnchorLength))
        {
            foreach (var id in sources)
            {
                var source = GetSource(task, started, id);
                var found = source.AsSpan().IndexOf(input.AsSpan(at, AnchorLength));
                effort -= AnchorLength + (found < 0 ? source.Length : found);
                if (found >= 0)
                {
                    // The journal stores UTF-8, so no surrogate pair may be split.
                    var start = char.IsLowSurrogate(input[at]) ? at + 1 : at;
                    var end = at + source.AsSpan(found).CommonPrefixLength(input.AsSpan(at));
                    rest.Append(input, done, start - done);
                    done = char.IsHighSurrogate(input[end - 1]) ? end - 1 : end;
                    copies.Add(new TextCopy(rest.Length, id, found + start - at, done - start));
                    break;
                }
            }
        }

        return started with
        {
            Input = rest.Append(input.AsSpan(done)).ToString(),
            Copies = copies,
        };
    }

    /// <summary>Returns a persisted event with its whole input.</summary>
    public static TaskEvents.StepStarted Unpack(TaskState task, TaskEvents.StepStarted started)
    {
        if (started.Copies.Count == 0)
        {
            return started;
        }

        var input = new StringBuilder(started.Input.Length + started.Copies.Sum(copy => copy.Length));
        var done = 0;
        foreach (var copy in started.Copies)
        {
            input.Append(started.Input, done, copy.At - done).Append(GetSource(task, started, copy.Source), copy.Start, copy.Length);
            done = copy.At;
        }

        return started with
        {
            Input = input.Append(started.Input.AsSpan(done)).ToString(),
            Copies = [],
        };
    }

    private static string GetSource(TaskState task, TaskEvents.StepStarted started, string id) =>
        id == started.StepId ? task.GetStep(id).Step.Input : task.GetStepOutput(id);
}
