using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A prompt for a model, and the use of its answer.</summary>
/// <param name="Subject">The value that requests share if they must not be in flight together, because each needs the last one's lessons.</param>
/// <param name="Playbook">The playbook that the prompt is about.</param>
/// <param name="Prompt">The prompt.</param>
/// <param name="MaxTokens">The maximum number of output tokens.</param>
/// <param name="CompleteAsync">Verifies and saves an answer. The result is null if the answer is unreadable and the request must be repeated.</param>
internal sealed record ModelRequest(object Subject, PlaybookKey Playbook, string Prompt, int MaxTokens, Func<string, Task<ReflectionEnded?>> CompleteAsync)
{
    /// <summary>The runs in the prompt. Erasing one of them cancels the request.</summary>
    public IReadOnlyList<string> RunIds { get; init; } = [];

    /// <summary>The agent token that pays for a configured model, or null.</summary>
    public string? TokenId { get; init; }
}

/// <summary>Selects the runs that a model may read, by the model that served a run and the token that recorded it. Either is null if there is none.</summary>
internal delegate bool RunAccess(string? model, string? tokenId);
