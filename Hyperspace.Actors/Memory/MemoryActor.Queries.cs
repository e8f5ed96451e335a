using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory;

/// <summary>Searches, lists and reads notes.</summary>
internal sealed partial class MemoryActor
{
    private static readonly Dictionary<string, ItemRecord> NoRecords = [];

    private void RegisterQueryHandlers()
    {
        Receive<MemoryCommands.Recall>(OnRecall);
        Receive<MemoryCommands.FindCandidates>(OnFindCandidates);
        Receive<RecallFailed>(OnRecallFailed);
        Receive<MemoryCommands.List>(list =>
        {
            var before = _notes.FindCursor(NoteId.GetEnvelopeId(list.Before));
            if (list.Before is not null && before is null)
            {
                Sender.Tell(new Refusal(ErrorCodes.NotFound, "Invalid value for 'before': the note is unknown. List again without 'before'."));
                return;
            }

            var after = _notes.GetNewest(NoteFilter.Create(list.SessionId, list.Tags) with { Scope = list.Scope }, _services.Time.GetUtcNow(), before);
            Sender.Tell(new MemoriesFound([.. after.Take(list.Limit).Select(note => ReadLocal(note.Id)).OfType<MemoryNote>()]));
        });
        Receive<MemoryCommands.Get>(OnGet);
        Receive<Recalled>(recalled => ReplyToRecall(recalled.RecallQuery, recalled.Result));
        Receive<FetchCompleted>(OnFetchCompleted);
        Receive<MemoryCommands.GetStatus>(_ =>
        {
            var held = _services.LocalReplicas.GetVnodes().Select(vnode => vnode.Records.Count).Where(count => count > 0).ToList();
            Sender.Tell(
                new MemoryStatus(
                    _notes.Mine.Count(),
                    held.Sum(),
                    held.Count,
                    _services.Ring.Refresh().Ring.Members.Count,
                    _notes.All.Count(note => !note.IsReadable)
                )
            );
        });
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

        var query = new RecallQuery(
            recall.Query,
            _services.Tokenizer.GetQueryTerms(recall.Query),
            NoteFilter.Create(recall.SessionId, recall.Tags, recall.Since, recall.Until) with
            {
                Scope = recall.Scope,
            },
            Math.Clamp(recall.Limit, 1, MemoryLimits.MaxResults),
            recall.Source == MemoryScopes.Network || _reranker is { CanEmbedPrivateNotes: true } ? _reranker : null
        );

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
            _notes.Search(query.Terms, query.Filter, _services.Time.GetUtcNow(), limit, recall.Source is MemoryScopes.Circles or MemoryScopes.Network);
    }

    private void OnFindCandidates(MemoryCommands.FindCandidates find)
    {
        var (now, count, filter) = (_services.Time.GetUtcNow(), 0L, NoteFilter.All with { Scope = find.Scope });
        var (scores, frequencies) = (new Dictionary<string, double>(StringComparer.Ordinal), new Dictionary<uint, long>());
        foreach (var terms in find.Windows.Select(window => window.Terms))
        {
            var own = _notes.Search(terms, filter, now, find.Limit, includesMembers: true);
            var merged = RecallResult.Merge([own.Private, own.Shared], terms.Length);
            count = merged.Items.Count;
            foreach (var (term, frequency) in terms.Zip(merged.Items.DocumentFrequencies))
            {
                frequencies[term] = frequency;
            }

            foreach (var (candidate, score) in merged.Rank(find.Limit))
            {
                scores[candidate.Id] = Math.Max(score, scores.GetValueOrDefault(candidate.Id));
            }
        }

        var notes = scores.OrderByDescending(note => note.Value).Take(find.Limit).Select(note => ReadLocal(note.Key));
        var ordered = NoteOrder.PutReplacementsFirst([.. notes.OfType<MemoryNote>()], id => ReadMatching(id, filter));
        Sender.Tell(new NoteCandidates(ordered, count, [.. frequencies.Select(pair => new TermCount(pair.Key, pair.Value))]));
    }

    private void ReplyToRecall(RecallQuery query, NetworkRecall.Result result)
    {
        var notes = NoteOrder.PutReplacementsFirst(LoadRankedNotes(result, query.CandidateCount), id => ReadMatching(id, query.Filter));
        if (query.Reranker is not { } reranker)
        {
            Sender.Tell(new MemoriesFound([.. notes.Take(query.Limit)]));
            return;
        }

        if (notes.Count < NoteReranker.CandidateCount)
        {
            // Fill up with the newest notes, which may match in meaning without sharing any keywords.
            var found = notes.Select(note => note.Id).ToHashSet(StringComparer.Ordinal);
            notes.AddRange(
                _notes
                    .GetNewest(query.Filter, _services.Time.GetUtcNow())
                    .Take(NoteReranker.CandidateCount)
                    .Where(note => !found.Contains(GetNoteId(note)))
                    .Take(NoteReranker.CandidateCount - notes.Count)
                    .Select(note => ReadLocal(note.Id))
                    .OfType<MemoryNote>()
                    .Where(note => note.Audience.IsPublic || reranker.CanEmbedPrivateNotes)
                    .ToList()
            );
        }

        reranker
            .RerankAsync(NoteSimilarity.RemoveCommonNames(query.Query, _services.Tokenizer, query.Terms, result.Items), notes, query.Filter.Scope)
            .PipeTo(Sender, _self, success: ordered => new MemoriesFound([.. NoteOrder.PutReplacementsFirst(ordered, _ => null).Take(query.Limit)]));
    }

    private List<MemoryNote> LoadRankedNotes(NetworkRecall.Result result, int limit)
    {
        var notes = new List<MemoryNote>();
        foreach (var (candidate, score) in result.Ranked)
        {
            var note = ReadLocal(candidate.Id) ?? (result.Records.TryGetValue(candidate.Id, out var record) ? ReadShared(record, candidate.ReplacedBy) : null);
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

    private void OnFetchCompleted(FetchCompleted fetch) =>
        Sender.Tell(
            fetch.Record is { } record && ReadShared(record, null) is { } note
                ? note
                : new Refusal(
                    ErrorCodes.NotFound,
                    "No reachable peer has a shared note with this id. "
                        + "The note may have been forgotten, may have expired, may be another peer's private note, or may belong to another circle."
                )
        );

    /// <summary>Reads a note of this peer or its circles by envelope ID. Returns null if there is no such note.</summary>
    private MemoryNote? ReadLocal(string id) =>
        _notes.Find(id) is { } note
        && _services.Find([id]) is [ItemRecord item]
        && !item.IsExpired(_services.Time.GetUtcNow())
        && _notes.Read(item) is { } content
            ? ToMemoryNote(item, content, _notes.GetReplacementId(note))
            : null;

    /// <summary>
    /// Reads a shared note by any author. Returns null if the note is private, has expired, has a blocked author or was deleted by this peer. The deletion
    /// is checked here because the replica that returned the note may not have received it yet.
    /// </summary>
    private MemoryNote? ReadShared(ItemRecord item, string? replacedBy) =>
        item.Item.Open is { } content
        && !item.IsExpired(_services.Time.GetUtcNow())
        && !_notes.IsForgotten(NoteInfo.From(item, null))
        && _services.Directory.GetRelation(item.Scope.Author) != PeerRelation.Blocked
            ? ToMemoryNote(item, content, replacedBy)
            : null;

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
        };
    }

    private static string GetNoteId(NoteInfo note) => NoteId.Format(note.Route, note.Scope, note.Id);

    /// <summary>A note search that is in progress.</summary>
    /// <param name="Query">The original query text.</param>
    /// <param name="Terms">The query's terms.</param>
    /// <param name="Filter">The filter that notes must match.</param>
    /// <param name="Limit">The maximum number of notes to return.</param>
    /// <param name="Reranker">The semantic reranker, or null to rank by keywords only.</param>
    private sealed record RecallQuery(string Query, IReadOnlyList<uint> Terms, NoteFilter Filter, int Limit, NoteReranker? Reranker)
    {
        /// <summary>
        /// The number of notes to retrieve with the keyword search. If the results will be reranked, this can be more than the number of notes that the caller
        /// requested.
        /// </summary>
        public int CandidateCount => Reranker is null ? Limit : Math.Max(Limit, NoteReranker.CandidateCount);
    }

    private sealed record Recalled(RecallQuery RecallQuery, NetworkRecall.Result Result);

    private sealed record FetchCompleted(ItemRecord? Record);

    private sealed record RecallFailed(Exception Cause);
}
