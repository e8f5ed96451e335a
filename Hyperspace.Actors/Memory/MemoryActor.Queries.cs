using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory;

/// <summary>Searches, lists and reads notes.</summary>
internal sealed partial class MemoryActor
{
    private const int MaxEmbeddedResults = 1024;
    private static readonly Dictionary<string, ItemRecord> NoRecords = [];
    private readonly Queue<string> _embeddedResults = [];

    private void RegisterQueryHandlers()
    {
        Receive<MemoryCommands.Recall>(OnRecall);
        Receive<QueryEmbedded>(OnQueryEmbedded);
        Receive<RecallFailed>(OnRecallFailed);
        Receive<MemoryCommands.List>(OnList);
        Receive<MemoryCommands.Get>(OnGet);
        Receive<Recalled>(recalled => ReplyToRecall(recalled.RecallQuery, recalled.Result));
        Receive<FetchCompleted>(OnFetchCompleted);
        Receive<MemoryCommands.GetStatus>(_ => OnGetStatus());
    }

    private void OnList(MemoryCommands.List list)
    {
        var before = _notes.FindCursor(NoteId.GetEnvelopeId(list.Before));
        if (list.Before is not null && before is null)
        {
            Sender.Tell(new Refusal(ErrorCodes.NotFound, "Invalid value for 'before': the note is unknown. List again without 'before'."));
            return;
        }

        var after = _notes.GetNewest(NoteFilter.Create(list.SessionId, list.Tags) with { Scope = list.Scope }, _services.Time.GetUtcNow(), before);
        var page = after.Where(note => note.IsUnapproved || !list.IsUnapproved).Take(list.Limit);
        Sender.Tell(new MemoriesFound([.. page.Select(note => ReadLocal(note.Id)).OfType<MemoryNote>()]));
    }

    private void OnGetStatus()
    {
        var held = _services.LocalReplicas.GetVnodes().Select(vnode => vnode.Records.Count).Where(count => count > 0).ToList();
        var mine = _notes.Mine.Count(note => !note.IsExpired(_services.Time.GetUtcNow()));
        var ringMembers = _services.Ring.Refresh().Ring.Members.Count;
        var unreadable = _notes.All.Count(note => !note.IsReadable);
        Sender.Tell(new MemoryStatus(mine, held.Sum(), held.Count, ringMembers, unreadable));
    }

    private void OnRecallFailed(RecallFailed failed)
    {
        _log.Warning(failed.Cause, "Network memory search failed");
        Sender.Tell(
            new Refusal(
                ErrorCodes.Internal,
                "The network search failed. See the peer's log for the cause, or use the scope \"circles\", which does not need the network."
            )
        );
    }

    private void OnRecall(MemoryCommands.Recall recall)
    {
        if (string.IsNullOrWhiteSpace(recall.Query))
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "query is empty. Describe the notes to find, or call memory.list for the newest notes."));
            return;
        }

        if (recall.Source == MemoryScopes.Session && string.IsNullOrEmpty(recall.SessionId))
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "The scope \"session\" requires a sessionId."));
            return;
        }

        var terms = SearchTokenizer.GetQueryTerms(recall.Query);
        var filter = NoteFilter.Create(recall.SessionId, recall.Tags, recall.Since, recall.Until) with { Scope = recall.Scope };
        var includesMembers = recall.Source is MemoryScopes.Circles or MemoryScopes.Network;
        var vectors = recall.Source == MemoryScopes.Network || _services.Vectors is { Model.IsLocal: true } ? _services.Vectors : null;
        var query = new RecallQuery(recall.Query, terms, filter, Math.Clamp(recall.Limit, 1, MemoryLimits.MaxResults), includesMembers, vectors);

        // Request extra candidates, because some may prove invalid when they are read.
        var limit = 2 * query.CandidateCount;
        if (recall.Source != MemoryScopes.Network)
        {
            var (privateResult, sharedResult) = SearchLocal();
            var merged = RecallResult.Merge([privateResult, sharedResult], query.Terms.Count);
            ReplyToRecall(query, new NetworkRecall.Result(merged.Rank(limit), merged.Items, NoRecords));
            return;
        }

        _network
            .In(recall.Scope)
            .QueryAsync(query.Terms, query.Filter, limit, SearchLocal, _stopping.Token)
            .PipeTo(_self, Sender, success: result => new Recalled(query, result), failure: e => new RecallFailed(e));

        (RecallResult Private, RecallResult Shared) SearchLocal() =>
            _notes.Search(query.Terms, query.Filter, _services.Time.GetUtcNow(), limit, query.IncludesMembers);
    }

    private void ReplyToRecall(RecallQuery query, NetworkRecall.Result result)
    {
        var notes = NoteOrder.PutReplacementsFirst(LoadRankedNotes(result, query.CandidateCount), id => ReadMatching(id, query.Filter));
        if (query.Vectors is not { } vectors)
        {
            ReplyWithNotes(query, notes);
            return;
        }

        // Notes from the ring are not in the view, so only the latest results keep their embeddings.
        foreach (var note in notes.Where(note => _notes.Find(NoteId.GetEnvelopeId(note.Id)) is null && !_embeddedResults.Contains(note.Id)))
        {
            vectors.Put(VectorKind.Note, note.Id, NoteSimilarity.SplitIntoChunks(note.Content), note.Audience, isFromStranger: true);
            _embeddedResults.Enqueue(note.Id);
            if (_embeddedResults.Count > MaxEmbeddedResults)
            {
                vectors.Remove(VectorKind.Note, _embeddedResults.Dequeue());
            }
        }

        var text = NoteSimilarity.RemoveCommonNames(query.Query, query.Terms, result.Items);
        vectors.PrepareAsync(text, query.Filter.Scope, VectorKind.Note).PipeTo(_self, Sender, () => new QueryEmbedded(query with { Query = text }, notes));
    }

    private void OnQueryEmbedded(QueryEmbedded embedded)
    {
        var (query, found) = embedded;
        var cosines = query.Vectors!.Compare(VectorKind.Note, query.Query);
        var nearest = cosines
            .Where(note => note.Value >= NoteSimilarity.MinCosine)
            .OrderByDescending(note => note.Value)
            .Where(note => _notes.Find(NoteId.GetEnvelopeId(note.Key)) is { } known && (query.IncludesMembers || _notes.IsMine(known)))
            .Select(note => ReadMatching(note.Key, query.Filter));
        List<MemoryNote> notes = [.. found.UnionBy(nearest.OfType<MemoryNote>().Take(query.Limit), note => note.Id)];
        var ordered = NoteSimilarity.Rerank(notes, notes.ConvertAll(note => cosines.TryGetValue(note.Id, out var cosine) ? cosine : (double?)null));
        ReplyWithNotes(query, ordered);
    }

    private void ReplyWithNotes(RecallQuery query, IReadOnlyList<MemoryNote> ranked)
    {
        var ordered = NoteVersions.PutNewerFirst(ranked, query.Terms);
        Sender.Tell(new MemoriesFound([.. NoteOrder.PutReplacementsFirst(ordered, id => ReadMatching(id, query.Filter)).Take(query.Limit)]));
    }

    private List<MemoryNote> LoadRankedNotes(NetworkRecall.Result result, int limit)
    {
        var notes = new List<MemoryNote>();
        foreach (var (candidate, score) in result.Ranked)
        {
            var note = ReadLocal(candidate.Id);
            if (note is null && result.Records.TryGetValue(candidate.Id, out var record))
            {
                note = ReadShared(record, candidate.ReplacedBy);
            }

            if (note is not null && notes.Count < limit)
            {
                notes.Add(note with { Score = Math.Round(score, 4) });
            }
        }

        return [.. notes.OrderByDescending(note => note.Score).ThenByDescending(note => note.At)];
    }

    /// <summary>
    /// Reads one of this peer's notes or a circle note by its API id. Returns null if there is no such note or if it does not match the filter.
    /// </summary>
    private MemoryNote? ReadMatching(string noteId, NoteFilter filter) =>
        _notes.Find(NoteId.GetEnvelopeId(noteId)) is { } note && note.Matches(filter, (ulong)_services.Time.GetUtcNow().ToUnixTimeMilliseconds())
            ? ReadLocal(note.Id)
            : null;

    /// <summary>
    /// Expands the shortened id of one of this peer's notes or a circle note. Any other value is left unchanged. Returns a refusal if several notes match.
    /// </summary>
    private Refusal? ExpandId(string? id, out string? expanded)
    {
        var matches = id is not null && NoteId.IsPrefix(id) ? _notes.All.Where(note => NoteId.HasPrefix(note, id)).ToList() : [];
        expanded = matches is [var only] ? GetNoteId(only) : id;
        return matches.Count > 1
            ? new Refusal(ErrorCodes.InvalidParams, $"The id '{id}' matches {matches.Count} notes. Pass the full id, as returned by memory.recall.")
            : null;
    }

    private void OnGet(MemoryCommands.Get get)
    {
        if (ExpandId(get.Id, out var expanded) is { } ambiguous)
        {
            Sender.Tell(ambiguous);
            return;
        }

        if (ReadMatching(expanded!, NoteFilter.All with { Scope = get.Scope }) is { } localNote)
        {
            Sender.Tell(localNote);
            return;
        }

        if (NoteId.Parse(expanded!) is not var (vnode, id))
        {
            Sender.Tell(
                NoteId.IsPrefix(get.Id)
                    ? new Refusal(ErrorCodes.NotFound, $"No note of yours or of your circles starts with id '{get.Id}'. A public note needs its full id.")
                    : new Refusal(ErrorCodes.InvalidParams, "Invalid id: expected a note id returned by memory.store, memory.recall or memory.list.")
            );
            return;
        }

        _network.FindAsync(vnode, id, _stopping.Token).PipeTo(_self, Sender, success: record => new FetchCompleted(record));
    }

    private void OnFetchCompleted(FetchCompleted fetch)
    {
        if (fetch.Record is { } record && ReadShared(record, null) is { } note)
        {
            Sender.Tell(note);
            return;
        }

        Sender.Tell(
            new Refusal(
                ErrorCodes.NotFound,
                "No reachable peer has a shared note with this id. "
                    + "The note may have been forgotten, may have expired, may be another peer's private note, or may belong to another circle."
            )
        );
    }

    /// <summary>Reads a note of this peer or its circles by envelope ID. Returns null if there is no such note.</summary>
    private MemoryNote? ReadLocal(string id)
    {
        if (_notes.Find(id) is not { } note || _services.Find([id]) is not [ItemRecord item])
        {
            return null;
        }

        if (item.IsExpired(_services.Time.GetUtcNow()) || _notes.Read(item) is not { } content)
        {
            return null;
        }

        return ToMemoryNote(item, content, _notes.GetReplacementId(note));
    }

    /// <summary>
    /// Reads a shared note by any author. Returns null if the note is private, has expired, has a blocked author or was deleted by this peer. The deletion
    /// is checked here because the replica that returned the note may not have received it yet.
    /// </summary>
    private MemoryNote? ReadShared(ItemRecord item, string? replacedBy)
    {
        if (item.Item.Open is not { } content || item.IsExpired(_services.Time.GetUtcNow()))
        {
            return null;
        }

        if (_notes.IsForgotten(NoteInfo.From(item, null)) || _services.Directory.GetRelation(item.Scope.Author) == PeerRelation.Blocked)
        {
            return null;
        }

        return ToMemoryNote(item, content, replacedBy);
    }

    private MemoryNote ToMemoryNote(ItemRecord item, MemoryContent content, string? replacedBy)
    {
        var isTrusted = _services.Directory.IsTrusted(item.Scope.Author, item.Audience);
        string Clean(string text) => isTrusted ? text : UntrustedText.Clean(text);

        return new MemoryNote(
            item.NoteId,
            Clean(content.Text),
            0,
            item.Scope.Author,
            new(Clean(content.SessionId)),
            DateTimeOffset.FromUnixTimeMilliseconds((long)item.Envelope.Time.WallMs),
            [.. content.Tags.Select(Clean)],
            item.Route == RecordRoute.Encrypted ? Audience.PrivateTo(content.Owner) : item.Audience,
            replacedBy,
            item.Item.ExpiresMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds((long)item.Item.ExpiresMs)
        )
        {
            AudienceName = _services.Directory.GetAudienceName(item.Audience),
            AuthorName = _services.Directory.GetDisplayName(item.Scope.Author),
            Project = content.Project.Length > 0 ? Clean(content.Project) : null,
            IsTrusted = isTrusted,
            Origin = content.Origin,
            HeldFor = item.Route == RecordRoute.Encrypted && content.HasHeldFor ? new(content.HeldFor) : null,
            Replaces = content.Replaces.Length > 0 ? content.Replaces : null,
        };
    }

    private static string GetNoteId(NoteInfo note) => NoteId.Format(note.Route, note.Scope, note.Id);

    /// <summary>A note search that is in progress.</summary>
    /// <param name="Query">The original query text.</param>
    /// <param name="Terms">The query's terms.</param>
    /// <param name="Filter">The filter that notes must match.</param>
    /// <param name="Limit">The maximum number of notes to return.</param>
    /// <param name="IncludesMembers">Whether the notes of circle members are searched.</param>
    /// <param name="Vectors">The embeddings, or null to rank by keywords only.</param>
    private sealed record RecallQuery(string Query, IReadOnlyList<uint> Terms, NoteFilter Filter, int Limit, bool IncludesMembers, VectorStore? Vectors)
    {
        /// <summary>
        /// The number of notes to retrieve with the keyword search. If the results will be reranked, this can be more than the number of notes that the caller
        /// requested.
        /// </summary>
        public int CandidateCount => Math.Max(Limit, Vectors is null ? NoteVersions.MaxCompared : NoteSimilarity.CandidateCount);
    }

    private sealed record Recalled(RecallQuery RecallQuery, NetworkRecall.Result Result);

    private sealed record QueryEmbedded(RecallQuery RecallQuery, List<MemoryNote> Notes);

    private sealed record FetchCompleted(ItemRecord? Record);

    private sealed record RecallFailed(Exception Cause);
}
