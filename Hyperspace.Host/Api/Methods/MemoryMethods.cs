using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>memory.*</c> API methods.</summary>
internal sealed class MemoryMethods(PeerActors actors, IPeerDirectory directory) : IApiMethods
{
    /// <summary>The notice of a <c>memory.store</c> call that changed nothing.</summary>
    internal const string DuplicateNotice = "The note already exists, so nothing was stored.";
    private const string HeldRemedy =
        "A search result that lists a stranger counts as such text. To share the note yourself, pass the circle's name in 'audience'.";
    private const string WaitingNotice = "The note is waiting: no other member has received it yet. It is sent when a member is online.";

    // Each unresponsive replica adds a wait of a few seconds.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.MemoryStore request, CancellationToken ct) => StoreAsync(request, ct)),
            ApiMethod.Create((Dto.MemoryRecall request, CancellationToken ct) => RecallAsync(request, ct)),
            ApiMethod.Create((Dto.MemoryGet request, CancellationToken ct) => GetAsync(request, ct)),
            ApiMethod.Create((Dto.MemoryList request, CancellationToken ct) => ListAsync(request, ct)),
            ApiMethod.Create((Dto.MemoryForget request, CancellationToken ct) => ForgetAsync(request, ct)),
            ApiMethod.Create((Dto.MemoryExport request, CancellationToken ct) => ExportAsync(request, ct)),
            ApiMethod.Create((Dto.MemoryRestore request, CancellationToken ct) => RestoreAsync(request, ct)),
            ApiMethod.Create((Dto.MemoryGetStatus _, CancellationToken ct) => GetStatusAsync(ct)),
        ];

    /// <summary>Converts a note to a <c>memory.recall</c> result.</summary>
    internal static Dto.RecalledMemory ToRecalledMemory(MemoryNote note) =>
        new(
            note.Id,
            note.Content,
            note.Score,
            note.Author,
            NullIfEmpty(note.SessionId.Value),
            note.At,
            note.AudienceName,
            note.IsTrusted,
            note.Key,
            note.AuthorName,
            OutsideText.GetName(note.Origin)
        );

    private async Task<IReadOnlyList<Dto.RecalledMemory>> RecallAsync(Dto.MemoryRecall request, CancellationToken ct)
    {
        var command = new MemoryCommands.Recall(
            request.Query,
            Enum.Parse<MemoryScopes>(request.Scope, ignoreCase: true),
            request.SessionId,
            request.Tags,
            request.Since,
            request.Until,
            request.Limit
        );
        var found = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(command, Timeout, ct);
        return ApiResults.MapAll(found.Notes, ToRecalledMemory);
    }

    private async Task<Dto.KeptMemory> GetAsync(Dto.MemoryGet request, CancellationToken ct) =>
        ToApi(await actors.AskAsync<ActorKeys.Memory, MemoryNote>(new MemoryCommands.Get(request.Id), Timeout, ct));

    private async Task<IReadOnlyList<Dto.KeptMemory>> ListAsync(Dto.MemoryList request, CancellationToken ct)
    {
        var list = new MemoryCommands.List(request.SessionId, request.Before, request.Limit) { IncludesMembers = !request.Mine };
        var found = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(list, cancellationToken: ct);
        return ApiResults.MapAll(found.Notes, ToApi);
    }

    private async Task<Dto.ForgottenMemories> ForgetAsync(Dto.MemoryForget request, CancellationToken ct)
    {
        var forget = new MemoryCommands.Forget(request.Id, request.SessionId, request.All)
        {
            Key = request.Key,
            Audience = request.Audience is null ? null : directory.ResolveAudience(request.Audience),
        };
        var forgotten = await actors.AskAsync<ActorKeys.Memory, MemoriesForgotten>(forget, Timeout, ct, actors.GetWritingScope(request.Audience));
        var notice = $"Other members' notes remain: {forgotten.KeptCount}. To delete them, name the circle in 'audience'. Those without a key need an admin.";
        return new Dto.ForgottenMemories(forgotten.Count, forgotten.KeptCount > 0 ? notice : null);
    }

    private async Task<Dto.ExportedMemories> ExportAsync(Dto.MemoryExport request, CancellationToken ct)
    {
        var list = new MemoryCommands.List(Before: request.Before, Limit: request.Limit);
        var notes = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(list, Timeout, ct);
        var key = request.WithKey ? await actors.AskAsync<ActorKeys.Memory, MemoryKey>(new MemoryCommands.GetKey(), cancellationToken: ct) : null;

        // An import has no tenant, so tenants' equal keys would overwrite each other.
        return new Dto.ExportedMemories(
            ApiResults.MapAll(notes.Notes, note =>
                ToApi(note) with
                {
                    Owner = actors.Scope.IsUnrestricted ? note.Audience.Owner : null,
                    Key = note.IsFromTenant ? null : note.Key,
                }
            ),
            key?.Key
        );
    }

    private async Task<Dto.RestoredMemories> RestoreAsync(Dto.MemoryRestore request, CancellationToken ct)
    {
        var restored = await actors.AskAsync<ActorKeys.Memory, MemoriesRestored>(new MemoryCommands.Restore(request.Key), Timeout, ct);
        return new Dto.RestoredMemories(restored.Count);
    }

    private async Task<Dto.MemoryState> GetStatusAsync(CancellationToken ct)
    {
        var status = await actors.AskAsync<ActorKeys.Memory, MemoryStatus>(new MemoryCommands.GetStatus(), cancellationToken: ct);
        return new Dto.MemoryState(status.LocalNotes, status.StoredRecords, status.Vnodes, status.ReplicaPeers, status.Searchable, status.Indexed);
    }

    private async Task<Dto.StoredMemory> StoreAsync(Dto.MemoryStore request, CancellationToken ct)
    {
        var audience = request.Shared || request.Audience is not null ? directory.ResolveAudience(request.Audience) : actors.Scope.Private;
        if (audience.IsPrivate && request.Owner is { } owner && RequestScope.Caller.IsOwner)
        {
            audience = Audience.PrivateTo(owner);
        }

        var name = directory.GetAudienceName(audience);
        var notice =
            request.Shared && request.Audience is null && audience.IsPrivate ? $"The note is private. {RequestScope.ExplainPrivate(actors.Scope)}" : null;
        var content = request.Content.ToText()!;
        var project = request.At is not null ? null : directory.GetProjectFor(request.Audience);
        var command = new MemoryCommands.Store(
            request.SessionId ?? "",
            content,
            request is { Shared: false, Audience: null, Owner: null } ? null : audience,
            request.Tags,
            request.ExpiresAt,
            request.Replaces,
            project,
            request.At
        )
        {
            Key = request.Key,
        };
        var scope = actors.GetWritingScope(request.Audience);
        var limited = scope.Limit(audience, scope.Origin);
        if (limited != audience)
        {
            audience = limited;
            name = PeerDirectoryExtensions.PrivateName;
            notice = OutsideText.HeldNotice;
        }

        if (request.Preview)
        {
            var note = await actors.AskAsync<ActorKeys.Memory, MemoryPreview>(new MemoryCommands.Preview(command with { Scope = scope }), Timeout, ct);
            var preview = new Dto.NotePreview(note.Content, request.SessionId, note.Tags, DescribeRecipients(directory, audience), project);
            return new Dto.StoredMemory("", 0, 0, name, Notice: notice, Preview: preview);
        }

        var stored = await actors.AskAsync<ActorKeys.Memory, MemoryStored>(command, Timeout, ct, scope);
        if (notice == OutsideText.HeldNotice && RequestScope.Caller.Kind == CallerKind.Program)
        {
            // A program rarely reads a notice.
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, $"Note {stored.Id} was saved, but not shared. {notice} {HeldRemedy}"));
        }

        return new Dto.StoredMemory(
            stored.Id,
            stored.ReplicaCount,
            stored.PublicReplicaCount,
            stored.DuplicateAudience is { } existing ? directory.GetAudienceName(existing) : name,
            stored.Refusal,
            stored switch
            {
                { DuplicateAudience: not null } => DuplicateNotice,
                { ReplicaCount: 1 } when audience.CircleId is not null => WaitingNotice,
                _ => notice,
            },
            Redacted: stored.Redacted
        );
    }

    private static string DescribeRecipients(IPeerDirectory directory, Audience audience)
    {
        if (directory.FindCircle(audience) is { } circle)
        {
            var names = circle.Members.Select(peer => directory.GetDisplayName(peer) ?? peer).Order();
            return $"The members of the circle '{circle.Name}': {string.Join(", ", names)}.";
        }

        if (audience.IsPublic)
        {
            return "Every peer, including strangers.";
        }

        return "Only this peer. Other peers receive only encrypted copies.";
    }

    private static Dto.KeptMemory ToApi(MemoryNote note) =>
        new(
            note.Id,
            note.Content,
            note.Author,
            NullIfEmpty(note.SessionId.Value),
            note.At,
            !note.Audience.IsPrivate,
            note.AudienceName,
            note.Tags,
            note.Key,
            note.ExpiresAt,
            note.AuthorName,
            Origin: OutsideText.GetName(note.Origin)
        );

    private static string? NullIfEmpty(string text) => text.Length == 0 ? null : text;
}
