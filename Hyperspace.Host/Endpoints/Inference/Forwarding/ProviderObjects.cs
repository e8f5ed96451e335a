using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Inference.Providers;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Decides which of a provider's stored objects one request may use, and records those that it creates.</summary>
/// <remarks>A token may use what a response to its task types has created, and what the operator has granted. The peer's owner may use everything.</remarks>
internal sealed class ProviderObjects(ProviderIdStore store, ProjectScope scope, TokenGrant? grant, RequestOrigin origin)
{
    private const int MaxShownIdLength = 100;

    private readonly HashSet<string> _named = [];
    private readonly List<string> _claimed = [];
    private string? _conversationId;

    /// <summary>Returns the input tokens that the request's stored objects add.</summary>
    /// <exception cref="ModelRequestException">An object is another tenant's, another end user's, or unknown.</exception>
    public long Authorize(Dictionary<string, bool> ids, string? conversationId, string previousId)
    {
        _conversationId = conversationId;
        var tokens = 0L;
        foreach (var (id, isStored) in ids)
        {
            _named.Add(id);
            var owners = store.Find(id);
            if (owners.Where(owner => owner.IsIn(scope)).MaxBy(owner => owner.TaskType == origin.TaskType) is { } own)
            {
                // Its history would become readable by the tokens that have only the other task type.
                if (NeedsOwnership(id) && own.TaskType != origin.TaskType && (id == conversationId || (isStored && own.Tokens > 0)))
                {
                    throw ModelRequestException.Invalid(
                        $"The request continues a conversation of another task type. Nothing was sent. Pass the header 'Hyperspace-Task-Type: {own.TaskType}'."
                    );
                }

                tokens += isStored ? own.Tokens : 0;
                if (isStored && own.Tokens > 0)
                {
                    origin.Include(own);
                }
            }
            else if (NeedsOwnership(id) && (isStored || owners.Count > 0))
            {
                _claimed.Add(owners.Count == 0 && MayClaim(id) ? id : throw Deny(id, id == previousId));
            }
        }

        return tokens;
    }

    /// <summary>Makes the request's tenant the owner of the granted objects that nobody has used yet.</summary>
    /// <exception cref="ModelRequestException">A concurrent request has claimed an object first.</exception>
    public async Task ClaimAsync()
    {
        if (_claimed.Count == 0)
        {
            return;
        }

        var claimant = CreateOwner(null, null, 0);
        await store.AddAsync([.. _claimed.Select(id => (id, claimant))], userHash: null, onlyUnowned: true);
        if (_claimed.Find(id => !store.Find(id).Any(owner => owner.IsIn(scope) && owner.TaskType == claimant.TaskType)) is { } lost)
        {
            throw Deny(lost, isPrevious: false);
        }
    }

    /// <summary>Records a response's IDs. A response can repeat its request's IDs, which gives no ownership.</summary>
    public Task AddAsync(AnswerObserver answer, string? runId, long estimatedInput)
    {
        var context = answer.Seen.Output + (answer.Seen.Input > 0 ? answer.Seen.Input : estimatedInput);
        var created = answer.Ids.Except(_named).Append(_conversationId).OfType<string>();
        var rows = created.Select(id => (id, CreateOwner(runId, origin.User, CountTokens(id)))).ToList();
        return rows.Count == 0 || origin.IsErased ? Task.CompletedTask : store.AddAsync(rows, origin.User is { } user ? ErasureTarget.HashUser(user) : null);

        // A cited file can belong to a collection that all end users share, so it must not tie a request to one of them.
        long CountTokens(string id) =>
            id switch
            {
                _ when id == answer.Id || id == _conversationId => context,
                _ when answer.Files.Contains(id) => 0,
                _ => 1 + (answer.Seen.Output / answer.Ids.Count),
            };
    }

    // The error is the same for another tenant's object as for a missing one.
    private static ModelRequestException Deny(string id, bool isPrevious) =>
        new(
            new(
                400,
                isPrevious ? "previous_response_not_found" : "item_not_found",
                $"'{Truncation.ToLength(id, MaxShownIdLength)}' was not found among this token's objects at the provider. Nothing was sent. "
                    + $"Send the content itself, or ask the operator for a token that was created with --tool {TokenGrant.ProviderPrefix}ID."
            )
        );

    private bool NeedsOwnership(string id) => grant is not null && !grant.Tools.Contains(TokenGrant.ProviderPrefix + id);

    private bool MayClaim(string id) =>
        grant!.Tools.Any(entry =>
            TokenGrant.IsProviderObject(entry) && entry.EndsWith('*') && id.StartsWith(entry[TokenGrant.ProviderPrefix.Length..^1], StringComparison.Ordinal)
        );

    private ProviderIdOwner CreateOwner(string? runId, string? user, long tokens) =>
        new(scope.Confine(scope.Audience), grant is null ? "" : origin.TaskType, runId, user, tokens);
}
