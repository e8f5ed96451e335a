using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>
/// The search index of all capabilities known to this peer. It can rank descriptions by BM25 (SQLite FTS5) or by character n-grams. Only an id and a vector per
/// capability are held in memory. The texts stay on disk.
/// </summary>
internal sealed partial class CapabilityIndex
{
    /// <summary>
    /// The maximum number of capabilities in the index. When the index is full, room is made by evicting a capability of the provider with the most
    /// capabilities.
    /// </summary>
    public const int MaxCapabilities = 1 << 17;

    /// <summary>The base limit on the hits that one ranker returns. The limit is raised by one for each capability of a stranger.</summary>
    public const int MaxHits = 200;

    // Once the query's rarer words match this many capabilities, its more common words are used only for ranking, provided there are enough hits.
    private const int MaxMatches = 1500;

    // Words that occur in more than a quarter of all capabilities, or in more than 10,000, are ignored if the query has other words. Scoring 1,000 matches
    // takes about 2 ms.
    private const int CommonShare = 4;
    private const int MaxCommon = 10_000;

    // Texts with no words in common have a cosine of about 0 ± 0.05. Cosines below this threshold are treated as noise.
    private const double MinCosine = 0.15;

    // Peers renew their offers every minute, and not every renewal is persisted. After a restart, a capability may expire up to this much too early.
    private const long MaxUnpersistedRenewalMs = 5 * 60 * 1000;

    private readonly MatrixStore _store;
    private readonly int _capacity;
    private readonly CapabilityIndexEviction _shares;
    private readonly List<string?> _ids = [];
    private readonly List<long> _expires = [];
    private readonly List<long> _writtenExpires = [];

    // Hashes of the texts, so that a renewal needs no database read. They are 0 after a restart.
    private readonly List<UInt128> _digests = [];
    private readonly Stack<int> _free = new();
    private readonly Dictionary<string, int> _numbers = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _documentFrequencies = new(StringComparer.Ordinal);
    private sbyte[] _vectors = [];

    /// <summary>Loads the index from a store.</summary>
    /// <param name="store">The backing store.</param>
    /// <param name="self">The id of this peer, whose own capabilities are always accepted.</param>
    /// <param name="capacity">The maximum number of capabilities.</param>
    /// <param name="directory">The user's trust decisions, or null if no provider is a stranger.</param>
    public CapabilityIndex(MatrixStore store, string self = "", int capacity = MaxCapabilities, IPeerDirectory? directory = null)
    {
        (_store, _capacity, _shares, _directory) = (store, capacity, new CapabilityIndexEviction(self), directory);
        using (
            var reader = store.Read(
                "SELECT number, id, expires_ms, vector, length(CAST(name || description || tags AS BLOB)) FROM capabilities ORDER BY number"
            )
        )
        {
            while (reader.Read())
            {
                var number = reader.GetInt32(0);
                while (_ids.Count < number)
                {
                    _free.Push(_ids.Count);
                    Grow();
                }

                Grow();
                SetEntry(number, reader.GetString(1), reader.GetInt64(2), MemoryMarshal.Cast<byte, sbyte>((byte[])reader[3]));
                _bytes[number] = EstimateBytes(_ids[number]!, reader.GetInt32(4));
            }
        }

        using (var reader = store.Read("SELECT id, audience FROM audiences"))
        {
            while (reader.Read())
            {
                _audiences[reader.GetString(0)] = Audience.FromWire(reader.GetString(1)) ?? Audience.Private;
            }
        }

        using var words = store.Read("SELECT term, doc FROM vocabulary");
        while (words.Read())
        {
            _documentFrequencies[words.GetString(0)] = words.GetInt32(1);
        }
    }

    /// <summary>Raised when a capability is removed or is about to be replaced.</summary>
    public event Action<string>? Removed;

    /// <summary>The ids of all capabilities, in no particular order.</summary>
    public IReadOnlyCollection<string> Ids => _numbers.Keys;

    /// <summary>The number of known capabilities.</summary>
    public int Count => _numbers.Count;

    /// <summary>
    /// Adds SQL triggers that update the full-text index whenever a capability row is inserted or deleted. The triggers are needed when code changes rows
    /// directly, without calling <see cref="Put"/> or <see cref="Remove"/>.
    /// </summary>
    public static void RegisterFullTextTriggers(SqliteConnection file)
    {
        file.CreateFunction("words_of", (string text, string tags) => string.Join(' ', MatrixTerms.Tokenize(SplitIdentifiers($"{text} {tags}"))));
        file.Execute(
            """
            CREATE TEMP TRIGGER words_added AFTER INSERT ON main.capabilities BEGIN
              INSERT INTO words (rowid, name, body) VALUES (new.number, words_of(new.name, ''), words_of(new.description, new.tags));
            END;
            CREATE TEMP TRIGGER words_removed AFTER DELETE ON main.capabilities BEGIN DELETE FROM words WHERE rowid = old.number; END;
            """
        );
    }

    /// <summary>Adds a capability, or replaces the entry with the same id. Returns false if the index is full.</summary>
    /// <param name="capability">The capability to add.</param>
    /// <param name="expiresMs">The time at which the capability expires unless it is renewed, in Unix milliseconds.</param>
    public bool Put(Capability capability, long expiresMs)
    {
        ApplyStrangerQuota();
        var tags = string.Join(' ', capability.Tags);
        var digest = ComputeDigest(capability, tags);
        if (_numbers.TryGetValue(capability.Id, out var number))
        {
            if (_digests[number] == digest || HasSameTexts(Find(capability.Id)!, capability))
            {
                _digests[number] = digest;
                _expires[number] = expiresMs;
                if (expiresMs < _writtenExpires[number] || expiresMs - _writtenExpires[number] > MaxUnpersistedRenewalMs)
                {
                    _writtenExpires[number] = expiresMs;
                    _store.Write("UPDATE capabilities SET expires_ms = $expires WHERE number = $number", ("$expires", expiresMs), ("$number", number));
                }

                SetAudience(capability.Id, capability.Audience);
                return true;
            }

            Remove(capability.Id);
        }

        var bytes = EstimateBytes(capability.Id, Encoding.UTF8.GetByteCount(capability.Name + capability.Description + tags));
        var isStranger = IsFromStranger(capability.Id);
        if (isStranger && !TryFreeStrangerSpace(capability.Id, bytes))
        {
            return false;
        }

        if (_numbers.Count >= _capacity)
        {
            if (isStranger || _shares.FindEvictionCandidate(capability.Id) is not { } evicted)
            {
                return false;
            }

            Remove(evicted);
        }

        if (!_free.TryPop(out number))
        {
            number = _ids.Count;
            Grow();
        }

        var (name, body) = (SplitIdentifiers(capability.Name), SplitIdentifiers($"{capability.Description} {tags}"));
        var vector = CharVectors.FromText($"{name} {body}");
        SetEntry(number, capability.Id, expiresMs, vector);
        (_digests[number], _bytes[number]) = (digest, bytes);
        SetAudience(capability.Id, capability.Audience);
        if (isStranger)
        {
            CountStranger(capability.Id, 1);
        }

        _store.Write(
            "INSERT INTO capabilities VALUES ($number, $id, $type, $name, $description, $tags, $peer, $expires, $vector)",
            ("$number", number),
            ("$id", capability.Id),
            ("$type", capability.Type),
            ("$name", capability.Name),
            ("$description", capability.Description),
            ("$tags", tags),
            ("$peer", capability.PeerId),
            ("$expires", expiresMs),
            ("$vector", MemoryMarshal.AsBytes(vector.AsSpan()).ToArray())
        );
        List<string> names = [.. MatrixTerms.Tokenize(name)],
            words = [.. MatrixTerms.Tokenize(body)];
        _store.Write(
            "INSERT INTO words (rowid, name, body) VALUES ($number, $name, $body)",
            ("$number", number),
            ("$name", string.Join(' ', names)),
            ("$body", string.Join(' ', words))
        );
        foreach (var word in names.Concat(words).Distinct(StringComparer.Ordinal))
        {
            CollectionsMarshal.GetValueRefOrAddDefault(_documentFrequencies, word, out _)++;
        }

        return true;
    }

    /// <summary>Removes a capability if it is present.</summary>
    public void Remove(string id)
    {
        if (!_numbers.TryGetValue(id, out var number))
        {
            return;
        }

        var removed = Find(id)!;
        foreach (
            var word in MatrixTerms
                .Tokenize(SplitIdentifiers($"{removed.Name} {removed.Description} {string.Join(' ', removed.Tags)}"))
                .Distinct(StringComparer.Ordinal)
        )
        {
            if (--CollectionsMarshal.GetValueRefOrAddDefault(_documentFrequencies, word, out _) <= 0)
            {
                _documentFrequencies.Remove(word);
            }
        }

        _store.Write("DELETE FROM words WHERE rowid = $number", ("$number", number));
        _store.Write("DELETE FROM capabilities WHERE number = $number", ("$number", number));

        // Delete the embedding even if no embedder is running. A later embedder would otherwise reuse it for a different capability with the same id.
        _store.Write("DELETE FROM embeddings WHERE id = $id", ("$id", id));
        SetAudience(id, Audience.Public);
        if (_strangerBytes.ContainsKey(CapabilityIndexEviction.GetProvider(id)))
        {
            CountStranger(id, -1);
        }

        _shares.Remove(id);
        _numbers.Remove(id);
        _ids[number] = null;
        _free.Push(number);
        GetVector(number).Clear();
        Removed?.Invoke(id);
    }

    /// <summary>Removes all expired capabilities.</summary>
    public void Expire(long nowMs)
    {
        foreach (var id in _numbers.Where(n => _expires[n.Value] < nowMs).Select(n => n.Key).ToList())
        {
            Remove(id);
        }
    }

    /// <summary>Returns the ids of one peer's capabilities.</summary>
    public IReadOnlyCollection<string> GetIdsByPeer(string peerId) => _shares.GetCapabilityIds(peerId);

    /// <summary>Returns whether a capability is in the index.</summary>
    public bool Contains(string id) => _numbers.ContainsKey(id);

    /// <summary>Loads a capability, including its description and tags, or returns null if it is not indexed.</summary>
    public Capability? Find(string id)
    {
        if (!_numbers.TryGetValue(id, out var number))
        {
            return null;
        }

        using var reader = _store.Read("SELECT id, type, name, description, tags, peer FROM capabilities WHERE number = $number", ("$number", number));
        return reader.Read()
            ? new Capability(
                reader.GetString(0),
                reader.GetString(1),
                reader.GetString(2),
                reader.GetString(3),
                reader.GetString(4).Split(' ', StringSplitOptions.RemoveEmptyEntries),
                reader.GetString(5)
            )
            {
                Audience = GetAudience(id),
            }
            : null;
    }

    /// <summary>Searches names, descriptions and tags with BM25 and returns the top hits, best first. Scores are positive and not normalized.</summary>
    public IReadOnlyList<Scored> SearchLexical(string query)
    {
        var words = MatrixTerms
            .Tokenize(SplitIdentifiers(query))
            .Distinct(StringComparer.Ordinal)
            .Where(_documentFrequencies.ContainsKey)
            .OrderBy(w => _documentFrequencies[w])
            .ThenBy(w => w, StringComparer.Ordinal)
            .Take(MatrixTerms.MaxTerms)
            .ToList();
        if (words.Count == 0)
        {
            return [];
        }

        var common = Math.Max(MaxMatches, Math.Min(MaxCommon, Count / CommonShare));
        words = words[..Math.Max(1, words.FindIndex(w => _documentFrequencies[w] > common) is >= 0 and var end ? end : words.Count)];
        var (retrievalWordCount, matches) = (0, 0);
        while (retrievalWordCount < words.Count && (retrievalWordCount == 0 || matches + _documentFrequencies[words[retrievalWordCount]] <= MaxMatches))
        {
            matches += _documentFrequencies[words[retrievalWordCount++]];
        }

        var hits = Matches(words, retrievalWordCount);
        while (hits.Count < HitLimit && retrievalWordCount < words.Count)
        {
            hits = Matches(words, ++retrievalWordCount);
        }

        return hits;
    }

    /// <summary>Returns the capabilities with the most similar character n-grams, best first. Scores are cosine similarities.</summary>
    public IReadOnlyList<Scored> SearchNGrams(string query)
    {
        var queryVector = CharVectors.FromText(SplitIdentifiers(query));
        var best = new PriorityQueue<int, double>();
        for (var number = 0; number < _ids.Count; number++)
        {
            var cosine = CharVectors.Cosine(queryVector, GetVector(number));
            if (cosine < MinCosine || _ids[number] is null)
            {
                continue;
            }

            if (best.Count < HitLimit)
            {
                best.Enqueue(number, cosine);
            }
            else if (best.TryPeek(out _, out var worst) && cosine > worst)
            {
                best.DequeueEnqueue(number, cosine);
            }
        }

        return
        [
            .. best
                .UnorderedItems.Select(i => new Scored(_ids[i.Element]!, i.Priority))
                .OrderByDescending(s => s.Score)
                .ThenBy(s => s.Capability, StringComparer.Ordinal),
        ];
    }

    /// <summary>Splits the camelCase and snake_case identifiers in a string into separate words.</summary>
    internal static string SplitIdentifiers(string text) => IdentifierBoundary().Replace(text, " ");

    // Retrieves the capabilities that contain any of the leading words, and ranks them by all words.
    private List<Scored> Matches(List<string> words, int retrievalWordCount)
    {
        var (found, ranked) = (AnyOf(words.Take(retrievalWordCount)), AnyOf(words));
        var hits = new List<Scored>();
        using var reader = _store.Read(
            "SELECT rowid, bm25(words) FROM words WHERE words MATCH $match ORDER BY rank LIMIT $limit",
            ("$limit", HitLimit),
            ("$match", retrievalWordCount == words.Count ? ranked : $"({found}) AND ({ranked})")
        );
        while (reader.Read())
        {
            if (_ids[reader.GetInt32(0)] is { } id)
            {
                hits.Add(new Scored(id, -reader.GetDouble(1)));
            }
        }

        return hits;

        static string AnyOf(IEnumerable<string> some) => string.Join(" OR ", some.Select(w => $"\"{w}\""));
    }

    private static bool HasSameTexts(Capability one, Capability other) =>
        one.Type == other.Type && one.Name == other.Name && one.Description == other.Description && one.Tags.SequenceEqual(other.Tags);

    private static UInt128 ComputeDigest(Capability capability, string tags)
    {
        var (type, name, description) = (capability.Type, capability.Name, capability.Description);
        var text = $"{type.Length} {name.Length} {description.Length} {type}{name}{description}{tags}";
        return BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan())));
    }

    private void Grow()
    {
        _ids.Add(null);
        _expires.Add(0);
        _writtenExpires.Add(0);
        _digests.Add(0);
        _bytes.Add(0);
        if (_vectors.Length < _ids.Count * CharVectors.Dimensions)
        {
            Array.Resize(ref _vectors, Math.Max(64 * CharVectors.Dimensions, _vectors.Length * 2));
        }
    }

    private void SetEntry(int number, string id, long expiresMs, ReadOnlySpan<sbyte> vector)
    {
        (_ids[number], _expires[number], _writtenExpires[number]) = (id, expiresMs, expiresMs);
        _numbers[id] = number;
        _shares.Add(id);
        vector.CopyTo(GetVector(number));
    }

    private Span<sbyte> GetVector(int number) => _vectors.AsSpan(number * CharVectors.Dimensions, CharVectors.Dimensions);

    [GeneratedRegex("_|(?<=[a-z])(?=[A-Z])")]
    private static partial Regex IdentifierBoundary();
}
