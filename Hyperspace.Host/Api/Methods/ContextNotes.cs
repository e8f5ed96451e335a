using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>The notes that <c>learning.context</c> hands out beside playbook and exemplars, within the same token budget.</summary>
/// <param name="Notes">The notes, the best first.</param>
/// <param name="Tokens">Their tokens.</param>
internal sealed record ContextNotes(IReadOnlyList<Dto.RecalledMemory> Notes, int Tokens)
{
    private const int MaxNotes = 5;

    // A note that has less of the input's words only shares a subject with it.
    private const double MinScore = 0.3;

    // Of a budget; what they do not need is left for the rest.
    private const int Share = 4;

    private static readonly ContextNotes None = new([], 0);

    /// <summary>Finds them; none without an input.</summary>
    public static async Task<ContextNotes> FindAsync(PeerActors actors, Dto.LearningContext request, CancellationToken cancellationToken)
    {
        var input = request.Input.ToText();
        if (request.Notes == "none" || string.IsNullOrWhiteSpace(input))
        {
            return None;
        }

        var recall = new MemoryCommands.Recall(input, Enum.Parse<MemoryScopes>(request.Notes, ignoreCase: true), Limit: MaxNotes);
        var found = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(recall, cancellationToken: cancellationToken);
        var (notes, tokens) = (new List<Dto.RecalledMemory>(), 0);
        foreach (var note in found.Notes.Where(note => note.Score >= MinScore && note.ReplacedBy is null))
        {
            var size = TokenCounter.Count(note.Content);
            if (request.TokenBudget is not { } budget || tokens + size <= budget / Share)
            {
                notes.Add(MemoryMethods.Recalled(note));
                tokens += size;
            }
        }

        return new ContextNotes(notes, tokens);
    }
}
