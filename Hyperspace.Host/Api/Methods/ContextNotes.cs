using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Memory;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// The notes from distributed memory that <c>learning.context</c> returns. The notes share one token budget with the playbook and the example runs in the same
/// response.
/// </summary>
/// <param name="Notes">The notes, most relevant first.</param>
/// <param name="Tokens">The total number of tokens in the notes.</param>
internal sealed record ContextNotes(IReadOnlyList<Dto.RecalledMemory> Notes, int Tokens)
{
    private const int MaxNotes = 5;

    // A network search also finds strangers' notes, which are dropped afterwards.
    private const int MaxNetworkCandidates = 100;

    // A note that matches fewer of the input's words is only loosely related.
    private const double MinScore = 0.3;

    // Notes get at most a quarter of the budget. Unused tokens remain available for the playbook and exemplars.
    private const int BudgetDivisor = 4;

    private static readonly ContextNotes None = new([], 0);

    /// <summary>Finds the notes that are relevant to a request's input. Returns no notes if the request has no input.</summary>
    public static async Task<ContextNotes> FindAsync(
        PeerActors actors,
        IPeerDirectory directory,
        Dto.LearningContext request,
        CancellationToken cancellationToken
    )
    {
        var input = request.Input.ToText();
        if (request.Notes == "none" || string.IsNullOrWhiteSpace(input))
        {
            return None;
        }

        var scope = Enum.Parse<MemoryScopes>(request.Notes, ignoreCase: true);
        var recall = new MemoryCommands.Recall(input, scope, Limit: scope == MemoryScopes.Network ? MaxNetworkCandidates : MaxNotes)
        {
            ForTaskType = request.TaskType,
        };
        var found = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(recall, cancellationToken: cancellationToken);
        var notes = new List<Dto.RecalledMemory>();
        var tokens = 0;
        var readable = found.Notes.Where(note => actors.Scope.CallerMayRead(note.Audience, request.TaskType, directory));
        foreach (var note in readable.Where(note => note.IsTrusted && note.Score >= MinScore).Take(MaxNotes))
        {
            var size = TokenCounter.Count(note.Content);
            if (request.TokenBudget is not { } budget || tokens + size <= budget / BudgetDivisor)
            {
                notes.Add(MemoryMethods.ToRecalledMemory(note));
                tokens += size;
            }
        }

        return new ContextNotes(notes, tokens);
    }
}
