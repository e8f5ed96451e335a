using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>The kinds of items that have embeddings. The names are stored.</summary>
internal enum VectorKind
{
    Lesson,
    Run,
    Note,
    Capability,
}

/// <summary>
/// The embeddings of all searchable items. In the background, they are read from <c>vectors.db</c>, taken from a circle note's author, or computed. An item
/// without one is found by its words, so a failure of the model or the file is only logged. Nothing is embedded until the peer first expects a search, which
/// the file's existence records. This type is thread-safe.
/// </summary>
public sealed class VectorStore : IDisposable
{
    /// <summary>The maximum number of notes that have embeddings.</summary>
    public const int MaxNotes = 200_000;

    /// <summary>The maximum time for which an explicit search waits for a local model and the stored vectors.</summary>
    public static readonly TimeSpan MaxExplicitWait = TimeSpan.FromSeconds(30);

    private const int MaxOtherItems = 20_000;
    private const int MaxCachedQueries = 256;
    private const int MaxRetainedItems = 1024;
    private const double MaxUnrelatedCosine = 0.8;

    // A search waits for up to this many pending items. An idle peer loads the model only if more are pending.
    private const int MaxAwaitedItems = 12;

    // Half of a hook's timeout, so that a slowly loading model costs only the ranking by meaning.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly Dictionary<VectorKind, Dictionary<string, VectorItem>> _items = Enum.GetValues<VectorKind>()
        .ToDictionary(k => k, _ => new Dictionary<string, VectorItem>());
    private readonly EmbeddingQueue _queue = new();
    private readonly BoundedDictionary<string, Task<float[][]?>> _queries = new(MaxCachedQueries);
    private readonly BoundedDictionary<string, QuantizedVectors> _retainedByDigest = new(MaxRetainedItems);

    // Writes are queued under the lock, so that an erasure cannot overtake its row.
    private readonly VectorFile _file;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly ITimer _timer;
    private TaskCompletionSource _progress = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task? _worker;
    private VectorItem? _current;
    private DateTimeOffset _activeUntil;
    private DateTimeOffset _retryAt;
    private TimeSpan _backoff = InitialBackoff;
    private bool _isLookingUp;
    private bool _hasTimedOut;
    private bool _isFailing;
    private bool _isDisposed;

    internal VectorStore(TextEmbedder model, PeerOptions options, TimeProvider time, ILogger log)
    {
        Model = model;
        _time = time;
        _log = log;
        _file = new VectorFile(options, log);
        _timer = time.CreateTimer(_ => EmbedBacklog(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(VectorFile.Name, DataFileUses.Backup, DataFileKind.Database)
            {
                Owner = Component.Matrix,
                IsCache = true,
                SharedTables = () => VectorFile.Shared,
            }
        );

    internal TextEmbedder Model { get; }

    /// <summary>Whether the peer has ever expected a search, and so may have stored embeddings.</summary>
    internal bool ExpectsSearches => _file.Exists;

    /// <summary>Removes secrets from a query before the model reads it.</summary>
    internal Func<string, string> Redact { get; init; } = query => query;

    /// <summary>Reports the progress of a backlog.</summary>
    internal BeginWork? BeginWork { get; set; }

    /// <summary>Shares the vectors of circle notes. Set it before adding such a note.</summary>
    internal IVectorExchange? Exchange { get; set; }

    /// <summary>Waits for a local model that is loading, before a user's search for tools. That search itself waits only briefly.</summary>
    public Task PrepareDiscoveryAsync(string? query, ProjectScope scope) =>
        string.IsNullOrWhiteSpace(query) || !Model.IsLocal ? Task.CompletedTask : PrepareAsync(query, scope, isExplicit: true, VectorKind.Capability);

    /// <summary>Deletes the embeddings of a peer that now runs without a model, because nothing would erase them.</summary>
    internal static void Delete(PeerOptions options, ILogger log)
    {
        if (options.Database is not null)
        {
            using var file = new VectorFile(options, log);
            file.Erase("", _ => true);
        }

        Array.ForEach(Directory.GetFiles(options.DataDirectory, VectorFile.Name + "*"), File.Delete);
    }

    /// <summary>Adds or replaces an item. Each text is embedded separately. A stranger's item comes last and is never written to disk.</summary>
    internal void Put(VectorKind kind, string id, IReadOnlyList<string> texts, Audience audience, bool isFromStranger = false) =>
        Put(kind, new VectorItem(id, isFromStranger ? null : GetKey(kind, id), GetDigest(texts), audience) { Texts = texts });

    /// <summary>Adds a circle's note, whose vectors are computed by its author and shared through the <see cref="Exchange"/>.</summary>
    /// <param name="id">The note's ID.</param>
    /// <param name="texts">The note's chunks.</param>
    /// <param name="supplier">The author's peer ID, or null if this peer wrote the note.</param>
    internal void PutShared(string id, IReadOnlyList<string> texts, string? supplier) =>
        Put(
            VectorKind.Note,
            new VectorItem(id, GetKey(VectorKind.Note, id), GetDigest(texts), Audience.Private)
            {
                Texts = texts,
                IsShared = true,
                Supplier = supplier,
            }
        );

    /// <summary>Reports that the <see cref="Exchange"/> has received a member's vectors for a note.</summary>
    internal void OnSupplied(string id, string member)
    {
        lock (_gate)
        {
            _queue.RecordSupply(member, _time.GetUtcNow());
            if (_items[VectorKind.Note].GetValueOrDefault(id) is { Texts: not null } item && item.Supplier == member)
            {
                _queue.AddLookup(item);
                EmbedBacklog();
            }
        }
    }

    /// <summary>Keeps the vectors of one of this peer's notes in memory, for a new version with the same text.</summary>
    internal void Retain(string id)
    {
        lock (_gate)
        {
            if (_items[VectorKind.Note].GetValueOrDefault(id) is { Supplier: null, Vectors.Width: > 0 } item)
            {
                _retainedByDigest[Convert.ToBase64String(item.Digest)] = item.Vectors;
            }
        }
    }

    /// <summary>Starts embedding in the background, also after restarts. A peer that only serves middleware never calls this, and so loads no model.</summary>
    internal void ExpectSearches()
    {
        lock (_gate)
        {
            if (TryCreateFile())
            {
                EmbedBacklog();
            }
        }
    }

    /// <summary>Embeds the next notes without waiting for a search or a backlog, because the members of a circle rely on their author.</summary>
    internal void ExpectSharedNote()
    {
        lock (_gate)
        {
            TryCreateFile();
            StayActive();
        }
    }

    /// <summary>Erases an item's embeddings, if it has any.</summary>
    internal void Remove(VectorKind kind, string id)
    {
        lock (_gate)
        {
            if (_items[kind].Remove(id, out var item))
            {
                EmbeddingQueue.Remove(item);
                item.Texts = null;
                if (item.Key is { } key)
                {
                    _file.Erase(key);
                }
            }
        }
    }

    /// <summary>Erases the stored embeddings that have no item, such as those left by a crash. Call this once a view has added all items of its kind.</summary>
    internal void Sweep(VectorKind kind)
    {
        lock (_gate)
        {
            _file.Erase(GetKey(kind, ""), id =>
            {
                lock (_gate)
                {
                    return _items[kind].GetValueOrDefault(id)?.Key is null;
                }
            });
        }
    }

    /// <summary>Embeds a query for comparisons, unless no item of the kinds exists. Never fails: after a timeout, the search uses words alone.</summary>
    /// <param name="query">The query.</param>
    /// <param name="scope">The caller's scope.</param>
    /// <param name="isExplicit">Whether a user or an agent asked for the search, which then waits for a local model to load. Others wait for a second.</param>
    /// <param name="kinds">The kinds that will be compared.</param>
    internal async Task PrepareAsync(string query, ProjectScope scope, bool isExplicit, params VectorKind[] kinds)
    {
        Task embedded;
        bool isFirst;
        lock (_gate)
        {
            isFirst = TryCreateFile();
            if (!Model.Serves(scope) || kinds.All(kind => _items[kind].Count == 0))
            {
                return;
            }

            embedded = EmbedQueryAsync(query, scope);
        }

        var waitsForModel = isExplicit && Model.IsLocal && !_hasTimedOut;
        using var timeout = new CancellationTokenSource(waitsForModel ? MaxExplicitWait : MaxWait, _time);
        var ready = Task.WhenAll(embedded, WaitForItemsAsync(scope, isFirst, timeout.Token));
        await ready.WaitAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (waitsForModel && !embedded.IsCompleted)
        {
            _log.LogWarning("The embedding model did not respond within {Seconds} s, so a search used words alone.", MaxExplicitWait.TotalSeconds);
        }
    }

    /// <summary>Returns the highest cosine between a prepared query and the texts of each embedded item, from 0 to 1. Empty for any other query.</summary>
    internal Dictionary<string, double> Compare(VectorKind kind, string query) => Compare(kind, query, [], minCosine: 0);

    /// <summary>Compares a prepared query with the given items, and with all others that reach <paramref name="minCosine"/> if it is set.</summary>
    internal Dictionary<string, double> Compare(VectorKind kind, string query, IEnumerable<string> ids, double? minCosine = null)
    {
        var cosines = new Dictionary<string, double>();
        var (count, sum, best) = (0, 0.0, 0.0);
        lock (_gate)
        {
            if (!_queries.TryGetValue(query, out var prepared) || prepared is not { IsCompletedSuccessfully: true, Result: [var vector] })
            {
                return cosines;
            }

            var wanted = QuantizedVectors.From([vector]);
            var items = _items[kind];
            foreach (var id in ids.Where(id => items.GetValueOrDefault(id)?.Vectors.Width > 0))
            {
                cosines[id] = items[id].Vectors.GetBestCosine(wanted);
            }

            foreach (var (id, item) in minCosine is null && Model.IsDefault ? [] : items)
            {
                if (item.Vectors.Width > 0)
                {
                    var cosine = item.Vectors.GetBestCosine(wanted);
                    (count, sum, best) = (count + 1, sum + cosine, Math.Max(best, cosine));
                    if (cosine >= minCosine)
                    {
                        cosines[id] = cosine;
                    }
                }
            }
        }

        // Thresholds are set for the default model, which gives unrelated texts a cosine near 0. Other models give more, so their mean is subtracted.
        var baseline = Model.IsDefault || count < 2 ? 0 : Math.Min(MaxUnrelatedCosine, (sum - best) / (count - 1));
        return baseline == 0 ? cosines : cosines.ToDictionary(item => item.Key, item => Math.Max(0, item.Value - baseline) / (1 - baseline));
    }

    /// <summary>Counts the given items that have embeddings, and those that wait for them. The others will get none.</summary>
    internal (int Embedded, int Pending) Count(VectorKind kind, IEnumerable<string> ids)
    {
        lock (_gate)
        {
            var items = ids.Select(_items[kind].GetValueOrDefault).OfType<VectorItem>().ToList();
            return (items.Count(item => item.Vectors.Width > 0), items.Count(item => item.Texts is not null));
        }
    }

    /// <summary>Embeds the items that are due. Stops at the first failure, until the next search or a backoff's end.</summary>
    /// <param name="tokenId">The ID of the scoped token that pays for a mesh model, or null.</param>
    internal Task EmbedPendingAsync(string? tokenId = null)
    {
        lock (_gate)
        {
            if (_worker is null && _queue.Count > 0)
            {
                TryCreateFile();
                _worker = Task.Run(() => WorkAsync(ProjectScope.Unrestricted with { TokenId = tokenId }));
                _worker.LogFailure(_log, "compute embeddings");
            }

            return _worker ?? Task.CompletedTask;
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
        }

        _timer.Dispose();
        Model.Dispose();
        _file.Dispose();
    }

    private static string GetKey(VectorKind kind, string id) => $"{kind}/{id}";

    private byte[] GetDigest(IReadOnlyList<string> texts) => SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\0', texts.Prepend(Model.VectorSpaceName))));

    private void Put(VectorKind kind, VectorItem item)
    {
        lock (_gate)
        {
            if (_items[kind].TryGetValue(item.Id, out var known) && known.Digest.SequenceEqual(item.Digest) && known.Audience == item.Audience)
            {
                return;
            }

            Remove(kind, item.Id);
            var isFromStranger = item.Key is null;
            if (_items[kind].Count >= (kind == VectorKind.Note ? MaxNotes : MaxOtherItems) || !MayEmbed(kind, item.Audience, isFromStranger))
            {
                return;
            }

            _items[kind][item.Id] = item;
            if (isFromStranger)
            {
                _queue.AddForModel(item, isLast: true);
                return;
            }

            _queue.AddLookup(item);
            EmbedBacklog();
        }
    }

    private Task<float[][]?> EmbedQueryAsync(string query, ProjectScope scope)
    {
        var vectors = _queries.GetValueOrDefault(query);
        if (vectors is null or { IsCompletedSuccessfully: true, Result: null })
        {
            vectors = Task.Run(() => TryUseModelAsync(() => Model.EmbedAsync([Redact(query)], Audience.Public, scope)));
        }

        _queries.SetNewest(query, vectors);
        StayActive();
        return vectors;
    }

    // A search waits for the vectors that exist, and for a few new items, but not for a backlog.
    private async Task WaitForItemsAsync(ProjectScope scope, bool isFirst, CancellationToken cancellationToken)
    {
        var worker = EmbedPendingAsync(scope.TokenId);
        await WaitUntilAsync(() => !_queue.HasLookups && !_isLookingUp, cancellationToken).ConfigureAwait(false);
        List<VectorItem> awaited = [];
        lock (_gate)
        {
            if (_queue.Count <= MaxAwaitedItems)
            {
                awaited = [.. _queue.Expedite().Append(_current).OfType<VectorItem>()];
                worker = _isFailing ? worker : EmbedPendingAsync(scope.TokenId);
            }
        }

        await WaitUntilAsync(() => awaited.TrueForAll(item => item.Texts is null), cancellationToken).ConfigureAwait(false);
        if (isFirst)
        {
            // Nothing was embedded before, so even a part of the backlog helps.
            await worker.WaitAsync(MaxWait, _time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task WaitUntilAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task progress;
            lock (_gate)
            {
                if (_worker is null || condition())
                {
                    return;
                }

                progress = _progress.Task;
            }

            await progress.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private void StayActive() => _activeUntil = _time.GetUtcNow() + Models.Embedding.OnnxEmbedder.IdleTimeout;

    private bool TryCreateFile()
    {
        if (_file.Exists || _isDisposed)
        {
            return false;
        }

        _file.Create();
        return true;
    }

    private void EmbedBacklog()
    {
        lock (_gate)
        {
            var isDue = _queue.Count > MaxAwaitedItems || _time.GetUtcNow() < _activeUntil;
            if (_file.Exists && isDue && !Model.MayCost && _time.GetUtcNow() >= _retryAt)
            {
                _ = EmbedPendingAsync();
            }
        }
    }

    private bool MayEmbed(VectorKind kind, Audience audience, bool isFromStranger)
    {
        // Otherwise, tokens and strangers could write text that the user pays to index.
        if (Model.MayCost)
        {
            return kind == VectorKind.Capability && !isFromStranger;
        }

        // A model on another machine reads tool descriptions and public notes, but nothing that the user or a circle has learned.
        return Model.IsLocal || kind == VectorKind.Capability || (kind == VectorKind.Note && audience.IsPublic);
    }

    private async Task WorkAsync(ProjectScope scope)
    {
        using var work = BeginWork?.Invoke("Embedding texts for search");
        var done = 0;
        var hasFailed = false;
        while (TakeNext(hasFailed) is var (item, texts, mayUseModel))
        {
            hasFailed = !await ResolveAsync(item, texts, mayUseModel, scope).ConfigureAwait(false);
            lock (_gate)
            {
                done += item.Texts is null ? 1 : 0;
                work?.Report(done, done + _queue.Count);
            }
        }
    }

    // Returns null when the worker must stop.
    private (VectorItem Item, IReadOnlyList<string> Texts, bool MayUseModel)? TakeNext(bool hasFailed)
    {
        lock (_gate)
        {
            if (hasFailed && _current is { Texts: not null })
            {
                _queue.AddForModel(_current, isLast: true);
            }

            var now = _time.GetUtcNow();
            var next = hasFailed || _isDisposed ? null : _queue.Take(now);
            _current = next?.Item;
            _isLookingUp = next is { MayUseModel: false };
            _progress.SetResult();
            _progress = new(TaskCreationOptions.RunContinuationsAsynchronously);
            if (next is var (item, mayUseModel))
            {
                return (item, item.Texts!, mayUseModel);
            }

            _worker = null;
            if (hasFailed)
            {
                _retryAt = now + _backoff;
                _backoff = ExponentialBackoff.GetNext(_backoff, MaxBackoff);
            }

            if (!_isDisposed && (hasFailed ? _retryAt : _queue.NextDueTime) - now is { Ticks: > 0 } delay)
            {
                _timer.Change(delay + TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan);
            }

            return null;
        }
    }

    // Takes an item's vectors from the cheapest source that has them. Returns false if the model failed.
    private async Task<bool> ResolveAsync(VectorItem item, IReadOnlyList<string> texts, bool mayUseModel, ProjectScope scope)
    {
        if (_file.Read(item.Key, item.Digest) is { } stored)
        {
            Complete(item, stored, isNew: false);
            return item is not { IsShared: true, Supplier: null } || !Exchange!.IsMissing(item.Id) || await PublishAsync(item, stored).ConfigureAwait(false);
        }

        var isSuppliable = item.IsShared && Model.Understands(texts);
        var supplied = isSuppliable ? Exchange!.Find(item.Id) : null;
        if (supplied is not null)
        {
            if (await TryUseModelAsync(Model.GetFingerprintAsync).ConfigureAwait(false) is not { } fingerprint)
            {
                return false;
            }

            if (supplied.Fit(QuantizedVectors.From(fingerprint), texts.Count))
            {
                Complete(item, supplied.Vectors, isNew: true);
                return true;
            }
        }

        var vectors = TakeRetained(item);
        if (vectors is null && !mayUseModel)
        {
            Defer(item, awaitsSupplier: isSuppliable && supplied is null && item.Supplier is not null);
            return true;
        }

        vectors ??= await TryUseModelAsync(() => Model.EmbedAsync(texts, item.Audience, scope)).ConfigureAwait(false) is { } exact
            ? QuantizedVectors.From(exact)
            : null;
        if (vectors is not { } result)
        {
            return false;
        }

        Complete(item, result, isNew: true);
        return item is not { IsShared: true, Supplier: null, Vectors.Width: > 0 } || await PublishAsync(item, result).ConfigureAwait(false);
    }

    private async Task<bool> PublishAsync(VectorItem item, QuantizedVectors vectors)
    {
        if (await TryUseModelAsync(Model.GetFingerprintAsync).ConfigureAwait(false) is not { } fingerprint)
        {
            return false;
        }

        await Exchange!.PublishAsync(item.Id, new SharedVectors(QuantizedVectors.From(fingerprint), vectors)).ConfigureAwait(false);
        return true;
    }

    private QuantizedVectors? TakeRetained(VectorItem item)
    {
        lock (_gate)
        {
            return _retainedByDigest.Count > 0 && _retainedByDigest.Remove(Convert.ToBase64String(item.Digest), out var vectors) ? vectors : null;
        }
    }

    private void Defer(VectorItem item, bool awaitsSupplier)
    {
        lock (_gate)
        {
            // During the lookup, the item may have been removed, or queued again because its vectors arrived.
            if (item is not { Texts: not null, Node: null })
            {
                return;
            }

            if (awaitsSupplier)
            {
                _queue.AddForSupplier(item, _time.GetUtcNow());
            }
            else
            {
                _queue.AddForModel(item);
            }
        }
    }

    private void Complete(VectorItem item, QuantizedVectors vectors, bool isNew)
    {
        lock (_gate)
        {
            if (item.Texts is null)
            {
                // The item was removed while the model was running.
                return;
            }

            EmbeddingQueue.Remove(item);
            item.Vectors = vectors;
            item.Texts = null;
            if (isNew && item.Key is not null && vectors.Width > 0)
            {
                _file.Save(item.Key, item.Digest, vectors);
            }

            // Otherwise the last few notes of an import would wait for a search.
            if (isNew && item.IsShared)
            {
                StayActive();
            }
        }
    }

    private void OnRecovered()
    {
        lock (_gate)
        {
            _isFailing = false;
            _hasTimedOut = false;
            _retryAt = default;
            _backoff = InitialBackoff;
        }
    }

    private async Task<float[][]?> TryUseModelAsync(Func<Task<float[][]>> embed)
    {
        try
        {
            var vectors = await embed().ConfigureAwait(false);
            if (_isFailing && vectors.Length > 0)
            {
                OnRecovered();
            }

            return vectors;
        }
        catch (Exception e)
        {
            // Each model client has its own exception types.
            _hasTimedOut = e is OperationCanceledException;
            var wasFailing = Interlocked.Exchange(ref _isFailing, true);
            if (!wasFailing && !_isDisposed)
            {
                _log.LogWarning("The embedding model failed, so search uses words alone until it recovers: {Reason}", ModelHttp.DescribeFailure(e));
            }

            return null;
        }
    }
}
