using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Microsoft.Data.Sqlite;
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
/// The embeddings of all searchable items. They are computed in the background, newest first, and cached in <c>vectors.db</c>. An item without one is found
/// by its words, so a failure of the model or the file is only logged. Nothing is embedded until the peer first expects a search, which the file's
/// existence records. This type is thread-safe.
/// </summary>
public sealed class VectorStore : IDisposable
{
    /// <summary>The maximum number of notes that have embeddings.</summary>
    public const int MaxNotes = 200_000;

    private const int MaxOtherItems = 20_000;

    private const string FileName = "vectors.db";
    private const string Schema = "CREATE TABLE IF NOT EXISTS vectors (key TEXT PRIMARY KEY, digest BLOB, width INTEGER, data BLOB);";
    private const int MaxCachedQueries = 256;
    private const double MaxUnrelatedCosine = 0.8;

    // A search waits for up to this many pending items. An idle peer loads the model only if more are pending.
    private const int MaxAwaitedItems = 12;

    // Half of a hook's timeout, so that a slowly loading model costs only the ranking by meaning.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    // By then the views have added their items, so any other row is left over from a crash.
    private static readonly TimeSpan SweepDelay = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<VectorKind, Dictionary<string, Item>> _items = Enum.GetValues<VectorKind>()
        .ToDictionary(k => k, _ => new Dictionary<string, Item>());
    private readonly LinkedList<Item> _pending = [];
    private readonly OrderedDictionary<string, Task<float[][]?>> _queries = [];
    private readonly SqliteDatabase _database;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly ITimer? _sweep;
    private Task? _worker;
    private DateTimeOffset _activeUntil;
    private bool _expectsSearches;
    private bool _isFailing;
    private bool _isDisposed;

    internal VectorStore(TextEmbedder model, string dataDirectory, TimeProvider time, ILogger log)
    {
        var path = Path.Combine(dataDirectory, FileName);
        Model = model;
        _time = time;
        _log = log;
        _database = new SqliteDatabase(path, Schema);
        _expectsSearches = File.Exists(path);
        _sweep = _expectsSearches ? time.CreateTimer(_ => Write(Sweep), null, SweepDelay, Timeout.InfiniteTimeSpan) : null;
    }

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new(new DataFile(FileName, DataFileUses.None, DataFileKind.Database) { Owner = Component.Matrix });

    internal TextEmbedder Model { get; }

    /// <summary>Removes secrets from a query before the model reads it.</summary>
    internal Func<string, string> Redact { get; init; } = query => query;

    /// <summary>A task that must complete before any item is embedded.</summary>
    internal Task Pause { get; init; } = Task.CompletedTask;

    /// <summary>Reports the progress of a backlog.</summary>
    internal BeginWork? BeginWork { get; set; }

    /// <summary>Deletes the file of a peer that now runs without a model, because nothing would erase its rows.</summary>
    internal static void Delete(string dataDirectory) => Array.ForEach(Directory.GetFiles(dataDirectory, FileName + "*"), File.Delete);

    /// <summary>Adds or replaces an item. Each text is embedded separately. A stranger's item comes last and is never written to disk.</summary>
    internal void Put(VectorKind kind, string id, IReadOnlyList<string> texts, Audience audience, bool isFromStranger = false)
    {
        var digest = SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\0', texts.Prepend(Model.VectorSpaceName))));
        lock (_gate)
        {
            if (_items[kind].TryGetValue(id, out var known) && known.Digest.SequenceEqual(digest) && known.Audience == audience)
            {
                return;
            }

            Remove(kind, id);

            if (_items[kind].Count >= (kind == VectorKind.Note ? MaxNotes : MaxOtherItems) || !MayEmbed(kind, audience, isFromStranger))
            {
                return;
            }

            var item = new Item(isFromStranger ? null : $"{kind}/{id}", digest, audience) { Texts = texts };
            _items[kind][id] = item;
            if (isFromStranger)
            {
                item.Node = _pending.AddLast(item);
                return;
            }

            item.Node = _pending.AddFirst(item);
            EmbedBacklog();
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

    /// <summary>Erases an item's embeddings, if it has any.</summary>
    internal void Remove(VectorKind kind, string id)
    {
        lock (_gate)
        {
            if (_items[kind].Remove(id, out var item))
            {
                item.Node!.List?.Remove(item.Node);
                if (_expectsSearches && item.Key is { } key)
                {
                    Write(file => Erase(file, key));
                }
            }
        }
    }

    /// <summary>Embeds a query for comparisons, unless no item of the kinds exists. Waits only briefly, and never fails.</summary>
    internal async Task PrepareAsync(string query, ProjectScope scope, params VectorKind[] kinds)
    {
        Task ready;
        lock (_gate)
        {
            // The first search waits for any backlog, because nothing is embedded yet.
            var isFirst = TryCreateFile();
            if (!Model.Serves(scope) || kinds.All(kind => _items[kind].Count == 0))
            {
                return;
            }

            // Removing and adding the query makes it the newest entry.
            _queries.Remove(query, out var vectors);
            if (vectors is null or { IsCompletedSuccessfully: true, Result: null })
            {
                vectors = Task.Run(() => EmbedAsync([Redact(query)], Audience.Public, scope));
            }

            _queries[query] = vectors;
            _activeUntil = _time.GetUtcNow() + Models.Embedding.OnnxEmbedder.IdleTimeout;
            if (_queries.Count > MaxCachedQueries)
            {
                _queries.RemoveAt(0);
            }

            var worker = EmbedPendingAsync(scope.TokenId);
            ready = Task.WhenAll(vectors, isFirst || _pending.Count <= MaxAwaitedItems ? worker : Task.CompletedTask);
        }

        await ready.WaitAsync(MaxWait, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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

    /// <summary>Counts the given items that have embeddings, and those that wait for the model. The others will get none.</summary>
    internal (int Embedded, int Pending) Count(VectorKind kind, IEnumerable<string> ids)
    {
        lock (_gate)
        {
            var items = ids.Select(_items[kind].GetValueOrDefault).OfType<Item>().ToList();
            return (items.Count(item => item.Vectors.Width > 0), items.Count(item => item.Node!.List is not null));
        }
    }

    /// <summary>Embeds the waiting items. Stops at the first failure, and the next search starts again.</summary>
    /// <param name="tokenId">The ID of the scoped token that pays for a mesh model, or null.</param>
    internal Task EmbedPendingAsync(string? tokenId = null)
    {
        lock (_gate)
        {
            if (_pending.Count == 0)
            {
                return Task.CompletedTask;
            }

            TryCreateFile();
            _worker ??= Task.Run(() => WorkAsync(ProjectScope.Unrestricted with { TokenId = tokenId }));
            return _worker;
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
        }

        _sweep?.Dispose();
        Model.Dispose();
        _database.Dispose();
    }

    private bool TryCreateFile()
    {
        if (_expectsSearches)
        {
            return false;
        }

        _expectsSearches = true;
        Write(_ => { });
        return true;
    }

    private void EmbedBacklog()
    {
        var isDue = _pending.Count > MaxAwaitedItems || _time.GetUtcNow() < _activeUntil;
        if (_expectsSearches && isDue && !Model.MayCost && !_isFailing)
        {
            EmbedPendingAsync().LogFailure(_log, "compute embeddings");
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
        await Pause.ConfigureAwait(false);
        using var work = BeginWork?.Invoke("Embedding texts for search");
        var hasFailed = false;
        for (var done = 0; ; done++)
        {
            Item item;
            lock (_gate)
            {
                if (hasFailed || _isDisposed || _pending.First is null)
                {
                    _worker = null;
                    return;
                }

                item = _pending.First.Value;
                work?.Report(done, done + _pending.Count);
            }

            var stored = Read(item);
            var vectors = stored
                ?? (await EmbedAsync(item.Texts, item.Audience, scope).ConfigureAwait(false) is { } exact ? QuantizedVectors.From(exact) : null);
            hasFailed = vectors is null;
            Complete(item, vectors, isNew: stored is null);
        }
    }

    private void Complete(Item item, QuantizedVectors? result, bool isNew)
    {
        lock (_gate)
        {
            if (item.Node!.List is null)
            {
                // The item was removed while the model was running.
                return;
            }

            _pending.Remove(item.Node);
            if (result is not { } vectors)
            {
                _pending.AddLast(item.Node);
                return;
            }

            item.Vectors = vectors;
            item.Texts = [];
            if (isNew && item.Key is not null && vectors.Width > 0)
            {
                var data = vectors.ToBytes();
                Write(file => file.Execute("INSERT OR REPLACE INTO vectors VALUES ($0, $1, $2, $3)", item.Key, item.Digest, -vectors.Width, data));
            }
        }
    }

    private async Task<float[][]?> EmbedAsync(IReadOnlyList<string> texts, Audience audience, ProjectScope scope)
    {
        try
        {
            var vectors = await Model.EmbedAsync(texts, audience, scope).ConfigureAwait(false);
            _isFailing &= vectors.Length == 0;
            return vectors;
        }
        catch (Exception e)
        {
            // Each model client has its own exception types.
            var wasFailing = Interlocked.Exchange(ref _isFailing, true);
            if (!wasFailing && !_isDisposed)
            {
                _log.LogWarning("The embedding model failed, so search uses words alone until it recovers: {Reason}", ModelHttp.DescribeFailure(e));
            }

            return null;
        }
    }

    private QuantizedVectors? Read(Item item)
    {
        try
        {
            const string Sql = "SELECT width, data FROM vectors WHERE key = $0 AND digest = $1 AND width <> 0";
            return _database.Read(file => file.Query(Sql, Parse, item.Key, item.Digest)).FirstOrDefault();
        }
        catch (Exception e) when (e is SqliteException or IOException or ObjectDisposedException)
        {
            _log.LogDebug("Failed to read an embedding, so it is computed again: {Reason}", e.Message);
            return null;
        }

        // A negative width marks bytes. Earlier releases stored floats.
        static QuantizedVectors? Parse(SqliteDataReader row) =>
            row.GetInt32(0) < 0
                ? new(MemoryMarshal.Cast<byte, sbyte>((byte[])row[1]).ToArray(), -row.GetInt32(0))
                : QuantizedVectors.From([.. MemoryMarshal.Cast<byte, float>((byte[])row[1]).ToArray().Chunk(row.GetInt32(0))]);
    }

    // Writes are queued under the lock, so that an erasure cannot overtake its row.
    private void Write(Action<SqliteStatements> statements)
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                WriteAsync().LogFailure(_log, "save embeddings");
            }
        }

        async Task WriteAsync()
        {
            try
            {
                await _database.WriteAsync(statements).ConfigureAwait(false);
            }
            catch (Exception e) when (e is SqliteException or IOException)
            {
                _log.LogWarning("Failed to update {File}. The next start repairs it. Check the disk: {Reason}", FileName, e.Message);
            }
        }
    }

    private void Sweep(SqliteStatements file)
    {
        var keys = file.Query("SELECT key FROM vectors", row => row.GetString(0));
        lock (_gate)
        {
            keys = [.. keys.Except(_items.Values.SelectMany(items => items.Values).Select(item => item.Key ?? ""))];
        }

        keys.ForEach(key => Erase(file, key));
    }

    private void Erase(SqliteStatements file, string key)
    {
        if (file.Execute("DELETE FROM vectors WHERE key = $0", key) > 0)
        {
            _database.Erase();
        }
    }

    private sealed record Item(string? Key, byte[] Digest, Audience Audience)
    {
        public required IReadOnlyList<string> Texts { get; set; }
        public QuantizedVectors Vectors { get; set; }
        public LinkedListNode<Item>? Node { get; set; }
    }
}
