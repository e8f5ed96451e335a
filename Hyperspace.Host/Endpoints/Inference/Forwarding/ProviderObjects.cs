using System.Text.Json;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Decides which of a provider's stored objects one request may use, and records those that it creates.</summary>
/// <remarks>A token may use what a response to its tenant has created, and what the operator has granted. The peer's owner may use everything.</remarks>
internal sealed class ProviderObjects(ProviderIdStore store, ProjectScope scope, TokenGrant? grant, RequestOrigin origin)
{
    private const int MaxShownIdLength = 100;

    // The owner of an object that was granted by name. No task type has this form.
    private const string NamedGrant = "(named)";

    private readonly HashSet<string> _named = [];
    private readonly List<string> _claimed = [];
    private readonly List<string> _claimedEarlier = [];
    private readonly List<string> _reserved = [];
    private string? _conversationId;

    /// <summary>The input items that have their content and another tenant's ID. They must be forwarded without that ID.</summary>
    public List<JsonElement> ForeignItems { get; } = [];

    /// <summary>Returns the input tokens that the request's stored objects add.</summary>
    /// <exception cref="ModelRequestException">An object is another tenant's, another end user's, or unknown.</exception>
    public long Authorize(RequestScan scan, string? conversationId, string previousId)
    {
        _conversationId = conversationId;
        var tokens = 0L;
        foreach (var (id, isStored) in scan.Ids)
        {
            _named.Add(id);
            var owners = store.Find(id);
            if (owners.Where(owner => owner.IsIn(scope)).MaxBy(owner => owner.Tenant == scope.Tenant) is { } own)
            {
                if (NeedsOwnership(id) && MayRestOnClaim(id, own))
                {
                    _claimedEarlier.Add(IsReserved(owners) ? throw Deny(id, id == previousId) : id);
                }

                _reserved.AddRange(grant is not null && !NeedsOwnership(id) && !IsReserved(owners) && !owners.All(owner => owner.IsIn(scope)) ? [id] : []);
                tokens += isStored ? own.Tokens : 0;
                if (isStored && own.Tokens > 0)
                {
                    origin.Include(own);
                }
            }
            else if (!NeedsOwnership(id))
            {
                _reserved.AddRange(grant is not null && !IsReserved(owners) ? [id] : []);
            }
            else if (owners.Count > 0 && scan.FindLabeledItems(id) is { } items)
            {
                ForeignItems.AddRange(items);
            }
            else if (isStored || owners.Count > 0)
            {
                _claimed.Add(owners.Count == 0 && MayClaim(id) ? id : throw Deny(id, id == previousId));
            }
        }

        return tokens;
    }

    /// <summary>Makes the request's tenant the owner of the granted objects that nobody has used yet.</summary>
    /// <exception cref="ModelRequestException">A concurrent request has claimed an object first, or a token was granted it by name.</exception>
    public async Task ClaimAsync(ScopedTokens tokens)
    {
        // The operator keeps an object that was granted by name, so that no wildcard takes it after the token has ended.
        if (_reserved.Count > 0)
        {
            await store.AddAsync([.. _reserved.Select(id => (id, CreateOwner(null, null, 0) with { Tenant = NamedGrant }))], userHash: null);
        }

        if (_claimed.Count + _claimedEarlier.Count == 0)
        {
            return;
        }

        var grants = (await tokens.ListAsync()).Select(token => token.Grant).OfType<TokenGrant>().ToList();
        var foreign = grants.FindAll(other => !other.TaskTypes.All(scope.Allows));
        if ((FindNamed(_claimed, grants) ?? FindNamed(_claimedEarlier, foreign)) is { } taken)
        {
            throw Deny(taken, isPrevious: false);
        }

        if (_claimed.Count == 0)
        {
            return;
        }

        var claimant = CreateOwner(null, null, 0);
        await store.AddAsync([.. _claimed.Select(id => (id, claimant))], userHash: null, onlyUnowned: true);
        if (_claimed.Find(id => !store.Find(id).Any(owner => owner.IsIn(scope))) is { } lost)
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

    private static string? FindNamed(List<string> ids, List<TokenGrant> grants)
    {
        var named = grants.SelectMany(other => other.Tools).ToHashSet();
        return ids.Find(id => named.Contains(TokenGrant.ProviderPrefix + id));
    }

    private static bool IsReserved(IReadOnlyList<ProviderIdOwner> owners) => owners.Any(owner => owner.Tenant == NamedGrant);

    // A claim has neither a run nor tokens, until a response extends the claimed conversation.
    private bool MayRestOnClaim(string id, ProviderIdOwner owner) => owner is { Tokens: 0, RunId: null } || id == _conversationId || MayClaim(id);

    private bool NeedsOwnership(string id) => grant is not null && !grant.Tools.Contains(TokenGrant.ProviderPrefix + id);

    private bool MayClaim(string id) =>
        grant!.Tools.Any(entry =>
            TokenGrant.IsProviderObject(entry) && entry.EndsWith('*') && id.StartsWith(entry[TokenGrant.ProviderPrefix.Length..^1], StringComparison.Ordinal)
        );

    private ProviderIdOwner CreateOwner(string? runId, string? user, long tokens) =>
        new(scope.Confine(scope.Audience), scope.Tenant ?? "", runId, user, tokens);
}
