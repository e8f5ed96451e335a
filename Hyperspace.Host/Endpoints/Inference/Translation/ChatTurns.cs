using System.Runtime.InteropServices;
using System.Text.Json;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Microsoft.Extensions.AI;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Reads a translated answer for the run tracker, and measures the tracker's memory.</summary>
internal static class ChatTurns
{
    private const long ObjectOverhead = 64;
    private static readonly JsonElement AnySchema = JsonElement.Parse("{}");

    public static string ReadText(ChatAnswer answer) =>
        string.Concat(answer.Blocks.Where(block => block.Kind == AnswerBlockKind.Text).Select(block => block.Content));

    public static List<ObservedCall> ReadCalls(ChatAnswer answer) =>
        [.. from block in answer.Blocks where block.Call is not null select new ObservedCall(block.Call!.Id!, block.Call.Name!, block.Content.ToString())];

    /// <summary>Returns the approximate number of characters that a run holds in memory.</summary>
    public static long Measure(TrackedRun run) => Measure(run.First) + Measure(run.Last) + run.Calls.Concat(run.Requested).Sum(Measure);

    private static long Measure(Turn turn) =>
        turn.SystemPrompt.Length
        + turn.UserText.Length
        + turn.Messages.Sum(message => ObjectOverhead + message.Text.Length)
        + turn.Calls.Sum(Measure)
        + turn.Tools.Cast<AIFunctionDeclaration>().Sum(tool => tool.Name.Length + Measure(tool.JsonSchema))
        + Measure(turn.AnswerSchema ?? AnySchema);

    private static long Measure(ObservedCall call) => ObjectOverhead + call.Id.Length + call.Name.Length + call.Input.Length + (call.Output?.Length ?? 0);

    private static long Measure(JsonElement json) => ObjectOverhead + JsonMarshal.GetRawUtf8Value(json).Length;
}
