using System.Text.RegularExpressions;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>The reason that a request brought no usable answer. Its runs stay unread.</summary>
/// <param name="Result">The fault, as a sentence.</param>
/// <param name="Remedy">The action that a person can take.</param>
/// <param name="MayBeTooLarge">Whether a smaller prompt may succeed.</param>
internal sealed partial record ModelFault(string Result, string Remedy, bool MayBeTooLarge = false)
{
    private const string Smaller = "Smaller batches follow. If this recurs, enlarge the model's context, or name another model in 'reflection-model'.";
    private const int MinContextTokens = 1024;

    public static ModelFault Unreadable { get; } = new("The model's answer was cut off, or was not in the requested JSON format.", Smaller, true);

    public static ModelFault Refusal { get; } = new("The model refused the prompt.", Smaller, true);

    public static ModelFault Abandoned { get; } = new("The request was never answered.", "Await flush() before the process or function ends.");

    public static ModelFault Unaffordable { get; } =
        new("The playbook has spent its share of the day's tokens.", "Wait until midnight UTC, or raise 'reflection-tokens'.");

    /// <summary>Returns the fault that the end of a request shows, or null.</summary>
    public static ModelFault? Find(ReflectionCommands.End end, int promptTokens, int maxAnswerTokens) =>
        end switch
        {
            { Status: 402, Code: "budget_exceeded" } => new(
                "The agent's token has too little left of its limit, or of its share of the daily limit.",
                "It is retried. Run 'hyperspace token update NAME --limit USDC', or raise 'daily-limit'."
            ),
            { Status: 400 or 413 } or { Code: ModelError.ContextLengthExceeded } => Refusal,

            // Adapters know only the text of their framework's exception.
            { Error: { } error } when Refused().IsMatch(error) => Refusal,
            { Answer: null } or { Error: not null } => new("The model's request failed.", "It is retried. Check the model's key and quota."),

            // Ollama cuts a prompt silently, and reports the size of its context.
            { InputTokens: >= MinContextTokens and int read } when int.IsPow2(read) || read < 0.6 * promptTokens => new(
                "The model read only a part of the prompt.",
                Smaller,
                true
            ),
            _ when end.InputTokens > 0 && end.Tokens - end.InputTokens == maxAnswerTokens => Unreadable,
            _ => null,
        };

    [GeneratedRegex(
        "context.?(?:size|length|window)|too (?:long|large)|maximum number of tokens|content.?(?:filter|policy)|status 4(?:00|13)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Refused();
}
