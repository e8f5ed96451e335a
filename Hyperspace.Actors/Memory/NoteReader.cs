using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory;

/// <summary>Reads notes in the form that callers receive: decrypted, unexpired, and cleaned if a stranger wrote them. This type is not thread-safe.</summary>
internal sealed class NoteReader(MemoryServices services, NoteView view)
{
    private const int ScoreDecimals = 4;

    /// <summary>Returns the first of each author's notes with the same text and audience.</summary>
    public static IEnumerable<MemoryNote> WithoutCopies(IEnumerable<MemoryNote> notes) =>
        notes.DistinctBy(note => (note.Author, note.Audience, note.Key, note.Content, note.Origin, note.HeldFor));

    /// <summary>Reads a note of this peer or its circles by envelope ID. Returns null if there is no such note.</summary>
    public MemoryNote? ReadLocal(string id)
    {
        if (view.Find(id) is null || services.Find([id]) is not [ItemRecord item])
        {
            return null;
        }

        if (item.IsExpired(services.Time.GetUtcNow()) || view.Read(item) is not { } content)
        {
            return null;
        }

        return ToMemoryNote(item, content);
    }

    /// <summary>
    /// Reads a shared note by any author. Returns null if the note is private, has expired, has a blocked author or was deleted by this peer. The deletion
    /// is checked here because the replica that returned the note may not have received it yet.
    /// </summary>
    public MemoryNote? ReadShared(ItemRecord item)
    {
        if (item.Item.Open is not { } content || item.IsExpired(services.Time.GetUtcNow()))
        {
            return null;
        }

        if (view.IsForgotten(NoteInfo.From(item, null)) || services.Directory.GetRelation(item.Scope.Author) == PeerRelation.Blocked)
        {
            return null;
        }

        return ToMemoryNote(item, content);
    }

    /// <summary>
    /// Reads one of this peer's notes or a circle note by its API id. Returns null if there is no such note or if it does not match the filter.
    /// </summary>
    public MemoryNote? ReadMatching(string noteId, NoteFilter filter) =>
        view.Find(NoteId.GetEnvelopeId(noteId)) is { } note && note.Matches(filter, (ulong)services.Time.GetUtcNow().ToUnixTimeMilliseconds())
            ? ReadLocal(note.Id)
            : null;

    public List<MemoryNote> LoadRankedNotes(NetworkRecall.Result result, NoteFilter filter, int limit)
    {
        var notes = new List<MemoryNote>();
        foreach (var (candidate, score) in result.Ranked)
        {
            // Other peers search without the caller's scope.
            var record = result.Records.GetValueOrDefault(candidate.Id);
            if (!filter.AdmitsWriter(view.Find(candidate.Id)?.TenantId ?? record?.Item.Open?.TenantId ?? ""))
            {
                continue;
            }

            var note = ReadLocal(candidate.Id);
            if (note is null && record is not null)
            {
                note = ReadShared(record);
            }

            if (note is not null)
            {
                notes.Add(note with { Score = Math.Round(score, ScoreDecimals) });
            }
        }

        return [.. WithoutCopies(notes).Take(limit).OrderByDescending(note => note.Score).ThenByDescending(note => note.At)];
    }

    /// <summary>Counts the stored notes and replicas, and the notes that a scope can search.</summary>
    public MemoryStatus GetStatus(ProjectScope scope)
    {
        var held = services.LocalReplicas.GetVnodes().Select(vnode => vnode.Records.Count).Where(count => count > 0).ToList();
        var ringMembers = services.Ring.Refresh().Ring.Members.Count;
        var now = services.Time.GetUtcNow();
        var all = view.All.ToList();
        var unreadable = all.Count(note => !note.IsReadable);
        var current = all.FindAll(note => note.IsReadable && !note.IsExpired(now));
        var searchable = current.FindAll(note => note.IsReadableIn(scope));
        var (indexed, pending) = services.Vectors?.Count(VectorKind.Note, searchable.ConvertAll(note => note.ApiId)) ?? (0, searchable.Count);
        var unindexable = searchable.Count - indexed - pending;
        return new(current.Count(view.IsMine), held.Sum(), held.Count, ringMembers, unreadable, searchable.Count, indexed, unindexable);
    }

    public MemoryNote? FindImported(MemoryCommands.Store store)
    {
        if (store.At?.ToUnixTimeMilliseconds() is not (>= 0 and var atMs))
        {
            return null;
        }

        // All notes of a file can have one time, and each candidate is read from the disk.
        var code = store.Content.GetHashCode(StringComparison.Ordinal);
        var simultaneous = view.FindWritten((ulong)atMs, code)
            .Where(note => (store.Key is null || note.Key is null || note.Key.Name == store.Key) && store.Scope.OwnsText(note.TenantId));
        var visible = simultaneous.Where(note => note.Audience == store.Audience || (view.IsMine(note) && store.Scope.Includes(note.Audience, note.Project)));
        return visible.Select(note => ReadLocal(note.Id)).FirstOrDefault(note => note?.Content == store.Content && note.SessionId.Value == store.SessionId);
    }

    /// <summary>
    /// Expands the shortened id of one of this peer's notes or a circle note. Any other value is left unchanged. Returns a refusal if several notes match.
    /// </summary>
    public Refusal? ExpandId(string? id, out string? expanded)
    {
        var matches = id is not null && NoteId.IsPrefix(id) ? view.All.Where(note => NoteId.HasPrefix(note, id)).ToList() : [];
        expanded = matches is [var only] ? only.ApiId : id;
        return matches.Count > 1
            ? new Refusal(ErrorCodes.InvalidParams, $"The id '{id}' matches {matches.Count} notes. Pass the full id, as returned by memory.recall.")
            : null;
    }

    private MemoryNote ToMemoryNote(ItemRecord item, MemoryContent content)
    {
        var isTrusted = services.Directory.IsTrusted(item.Scope.Author, item.Audience);
        string Clean(string text) => isTrusted ? text : UntrustedText.Clean(text);

        return new MemoryNote(
            item.NoteId,
            Clean(content.Text),
            Score: 0,
            item.Scope.Author,
            new(Clean(content.SessionId)),
            DateTimeOffset.FromUnixTimeMilliseconds((long)item.Envelope.Time.WallMs),
            [.. content.Tags.Select(Clean)],
            item.Route == RecordRoute.Encrypted ? Audience.PrivateTo(content.Owner) : item.Audience,
            item.Item.ExpiresMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds((long)item.Item.ExpiresMs)
        )
        {
            AudienceName = services.Directory.GetAudienceName(item.Audience),
            AuthorName = services.Directory.GetDisplayName(item.Scope.Author),
            Project = content.Project.Length > 0 ? Clean(content.Project) : null,
            IsTrusted = isTrusted,
            Key = content.Key.Length > 0 ? Clean(content.Key) : null,
            IsFromTenant = content.TenantId.Length > 0,
            Origin = content.Origin,
            HeldFor = item.Route == RecordRoute.Encrypted && content.HasHeldFor ? new(content.HeldFor) : null,
            Replaces = content.Replaces.Length > 0 ? content.Replaces : null,
        };
    }
}
