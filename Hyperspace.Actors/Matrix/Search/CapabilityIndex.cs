using System.Buffers.Binary;
using System.Collections.Frozen;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>The capabilities that this peer knows, with their search index. The texts stay on disk. All strangers share one disk quota.</summary>
internal sealed class CapabilityIndex
{
    /// <summary>The maximum number of capabilities. A full index evicts a capability of the provider that has the most.</summary>
    public const int MaxCapabilities = 1 << 17;

    /// <summary>The base limit on the hits that one ranker returns.</summary>
    public const int MaxHits = 200;

    /// <summary>The part of <see cref="StrangerLimits.MaxMatrixBytes"/> for capabilities, in bytes.</summary>
    public const long MaxStrangerBytes = StrangerLimits.MaxMatrixBytes * 38 / 100;

    // Peers renew their offers every minute, and not every renewal is persisted. After a restart, a capability may expire up to this much too early.
    private const long MaxUnpersistedRenewalMs = 5 * 60 * 1000;

    private const int BytesPerEntry = 900;
    private const int BytesPerIdCharacter = 3;
    private const int BytesPerTextByte = 6;
    private const string Select = "SELECT id, type, name, description, tags, peer, audience, expires_ms FROM capabilities";

    private readonly MatrixStore _store;
    private readonly int _capacity;
    private readonly CapabilityIndexEviction _shares;
    private readonly IPeerDirectory? _directory;
    private readonly VectorStore? _vectors;
    private readonly TextIndex<string> _words = new();
    private readonly Dictionary<string, Entry> _entries = [];
    private readonly Dictionary<string, long> _vocabulary = [];
    private readonly Dictionary<string, long> _strangerBytes = [];
    private int _strangerCount;
    private long _directoryVersion = -1;

    /// <summary>Loads the index from a store.</summary>
    /// <param name="store">The backing store.</param>
    /// <param name="self">The id of this peer, whose own capabilities are always accepted.</param>
    /// <param name="capacity">The maximum number of capabilities.</param>
    /// <param name="directory">The user's trust decisions, or null if no provider is a stranger.</param>
    public CapabilityIndex(MatrixStore store, string self = "", int capacity = MaxCapabilities, IPeerDirectory? directory = null)
    {
        _store = store;
        _capacity = capacity;
        _shares = new CapabilityIndexEviction(self);
        _directory = directory;
        _vectors = store.Vectors;
        using var reader = store.Read(Select);
        while (reader.Read())
        {
            Add(Read(reader), reader.GetInt64(7));
        }

        _vectors?.Sweep(VectorKind.Capability);
    }

    /// <summary>The ids of all capabilities, in no particular order.</summary>
    public IReadOnlyCollection<string> Ids => _entries.Keys;

    /// <summary>The number of known capabilities.</summary>
    public int Count => _entries.Count;

    /// <summary>The number of hits that a ranker must return, so that strangers cannot displace other providers' hits.</summary>
    public int HitLimit => MaxHits + _strangerCount;

    /// <summary>Returns the audience of a capability. An unknown capability is private, because its ID may be a secret.</summary>
    public Audience GetAudience(string id) => _entries.GetValueOrDefault(id)?.Audience ?? Audience.Private;

    /// <summary>Returns the relation of a capability's provider to this peer.</summary>
    public PeerRelation GetRelation(string id, ProjectScope? scope = null) =>
        _directory?.In(scope ?? ProjectScope.Unrestricted).GetRelation(CapabilityIndexEviction.GetProvider(id)) ?? PeerRelation.Trusted;

    /// <summary>Returns whether a capability's provider is a stranger or is blocked.</summary>
    public bool IsFromStranger(string id) => GetRelation(id) is PeerRelation.Stranger or PeerRelation.Blocked;

    /// <summary>Returns the ids of one peer's capabilities.</summary>
    public IReadOnlyCollection<string> GetIdsByPeer(string peerId) => _shares.GetCapabilityIds(peerId);

    /// <summary>Returns whether a capability is in the index.</summary>
    public bool Contains(string id) => _entries.ContainsKey(id);

    /// <summary>Loads a capability, including its description and tags, or returns null if it is not indexed.</summary>
    public Capability? Find(string id)
    {
        using var reader = _store.Read(Select + " WHERE id = $id", ("$id", id));
        return reader.Read() ? Read(reader) : null;
    }

    /// <summary>Adds a capability, or replaces the entry with the same id. Returns false if the index is full.</summary>
    /// <param name="capability">The capability to add.</param>
    /// <param name="expiresMs">The time at which the capability expires unless it is renewed, in Unix milliseconds.</param>
    public bool Put(Capability capability, long expiresMs)
    {
        ApplyStrangerQuota();
        var id = capability.Id;
        if (_entries.TryGetValue(id, out var known) && known.Audience == capability.Audience && known.Digest == ComputeDigest(capability))
        {
            Renew(id, known, expiresMs);
            return true;
        }

        Remove(id);
        var isStranger = IsFromStranger(id);
        if (!isStranger && Count >= _capacity && _shares.FindEvictionCandidate(id) is { } evicted)
        {
            Remove(evicted);
        }

        if ((isStranger && !TryFreeStrangerSpace(id, EstimateBytes(capability))) || Count >= _capacity)
        {
            return false;
        }

        InsertRow(capability, expiresMs);
        Add(capability, expiresMs);
        if (isStranger)
        {
            CountStranger(id, 1);
        }

        return true;
    }

    /// <summary>Removes a capability if it is present.</summary>
    public void Remove(string id)
    {
        if (Contains(id))
        {
            CountWords(GetText(Find(id)!), -1);
            if (_strangerBytes.ContainsKey(CapabilityIndexEviction.GetProvider(id)))
            {
                CountStranger(id, -1);
            }

            _store.Write("DELETE FROM capabilities WHERE id = $id", ("$id", id));
            _vectors?.Remove(VectorKind.Capability, id);
            _words.Remove(id);
            _shares.Remove(id);
            _entries.Remove(id);
        }
    }

    /// <summary>Removes all expired capabilities.</summary>
    public void Expire(long nowMs) => Ids.Where(id => _entries[id].ExpiresMs < nowMs).ToList().ForEach(Remove);

    /// <summary>Recounts the strangers' capabilities if the directory has changed, and evicts those that exceed the quota.</summary>
    public void ApplyStrangerQuota()
    {
        if (_directory is not null && _directory.Version != _directoryVersion)
        {
            _directoryVersion = _directory.Version;
            _strangerCount = 0;
            _strangerBytes.Clear();
            foreach (var id in Ids.Where(IsFromStranger).ToList())
            {
                CountStranger(id, 1);
            }

            TryFreeStrangerSpace("", 0);
        }
    }

    /// <summary>Searches names, descriptions and tags with BM25, best first. An unknown word also matches the most frequent similar word.</summary>
    public IReadOnlyList<Scored> SearchLexical(string query)
    {
        var corrections = SearchTokenizer
            .GetStems(query)
            .Distinct()
            .Take(SearchTokenizer.MaxTerms)
            .Where(word => !_vocabulary.ContainsKey(word))
            .Select(FindCorrection)
            .OfType<string>();
        var terms = new SearchQuery(query) { Guesses = [.. corrections.Select(word => Fnv1a.Hash(word))] };
        return Order(_words.Search(terms, HitLimit).Select(hit => new Scored(hit.Key, hit.Match.Lexical)));
    }

    /// <summary>Returns the capabilities nearest in meaning with their cosines, best first, or an empty list if the query has no embedding.</summary>
    public IReadOnlyList<Scored> SearchEmbedded(string query) =>
        _vectors?.Compare(VectorKind.Capability, query) is { Count: > 0 } cosines
            ? Order(_words.Search(new SearchQuery(query), HitLimit, cosines).Select(hit => new Scored(hit.Key, hit.Match.Similarity)))
            : [];

    private string? FindCorrection(string word) =>
        _vocabulary
            .Where(known => QueryRelevance.AreSimilar(word, known.Key))
            .OrderByDescending(known => known.Value)
            .ThenByDescending(known => known.Key)
            .Select(known => known.Key)
            .FirstOrDefault();

    private static List<Scored> Order(IEnumerable<Scored> hits) =>
        [.. hits.OrderByDescending(hit => hit.Score).ThenBy(hit => hit.Capability, StringComparer.Ordinal)];

    private static Capability Read(SqliteDataReader row) =>
        new(
            row.GetString(0),
            row.GetString(1),
            row.GetString(2),
            row.GetString(3),
            row.GetString(4).Split(' ', StringSplitOptions.RemoveEmptyEntries),
            row.GetString(5)
        )
        {
            Audience = Audience.FromWire(row.GetString(6)) ?? Audience.Private,
        };

    private static string GetText(Capability capability) => $"{capability.Name}: {capability.Description} {string.Join(' ', capability.Tags)}";

    // A renewal is compared with this hash, so that it needs no database read.
    private static UInt128 ComputeDigest(Capability capability) =>
        BitConverter.ToUInt128(
            SHA256.HashData(Encoding.UTF8.GetBytes($"{capability.Type} {capability.Name.Length} {capability.Description.Length} {GetText(capability)}"))
        );

    // Includes the postings and part of the embedding, so that the quota also bounds memory and the model's work.
    private static int EstimateBytes(Capability capability) =>
        BytesPerEntry + (BytesPerIdCharacter * capability.Id.Length) + (BytesPerTextByte * Encoding.UTF8.GetByteCount(GetText(capability)));

    private static void Increase(Dictionary<string, long> counts, string key, long amount)
    {
        ref var count = ref CollectionsMarshal.GetValueRefOrAddDefault(counts, key, out _);
        count += amount;
        if (count <= 0)
        {
            counts.Remove(key);
        }
    }

    private void Renew(string id, Entry known, long expiresMs)
    {
        var isDue = expiresMs - known.WrittenMs is < 0 or > MaxUnpersistedRenewalMs;
        _entries[id] = known with { ExpiresMs = expiresMs, WrittenMs = isDue ? expiresMs : known.WrittenMs };
        if (isDue)
        {
            _store.Write("UPDATE capabilities SET expires_ms = $expires WHERE id = $id", ("$expires", expiresMs), ("$id", id));
        }
    }

    private void InsertRow(Capability capability, long expiresMs) =>
        _store.Write(
            "INSERT INTO capabilities VALUES ($id, $type, $name, $description, $tags, $peer, $audience, $expires)",
            ("$id", capability.Id),
            ("$type", capability.Type),
            ("$name", capability.Name),
            ("$description", capability.Description),
            ("$tags", string.Join(' ', capability.Tags)),
            ("$peer", capability.PeerId),
            ("$audience", capability.Audience.Value),
            ("$expires", expiresMs)
        );

    private void Add(Capability capability, long expiresMs)
    {
        var id = capability.Id;
        var text = GetText(capability);
        _entries[id] = new Entry(ComputeDigest(capability), capability.Audience, EstimateBytes(capability), expiresMs, expiresMs);
        _shares.Add(id);
        _words.Put(id, SearchTokenizer.CountWords(text));
        _vectors?.Put(VectorKind.Capability, id, [SearchTokenizer.SplitIdentifiers(text)], capability.Audience, IsFromStranger(id));
        CountWords(text, 1);
    }

    // Only words can be misspelled, not numbers and IDs.
    private void CountWords(string text, int sign)
    {
        foreach (var word in SearchTokenizer.GetStems(text).Where(word => word.All(char.IsLetter)))
        {
            Increase(_vocabulary, word, sign);
        }
    }

    private void CountStranger(string id, int sign)
    {
        _strangerCount += sign;
        Increase(_strangerBytes, CapabilityIndexEviction.GetProvider(id), sign * _entries[id].Bytes);
    }

    // The heaviest stranger loses capabilities, unless it would then be lighter than the newcomer. Otherwise two providers would evict each other forever.
    private bool TryFreeStrangerSpace(string id, int bytes)
    {
        var newcomerBytes = _strangerBytes.GetValueOrDefault(CapabilityIndexEviction.GetProvider(id)) + bytes;
        while (_strangerBytes.Values.Sum() + bytes > MaxStrangerBytes)
        {
            var heaviest = _strangerBytes.DefaultIfEmpty().MaxBy(stranger => stranger.Value);
            if (heaviest.Value <= newcomerBytes + bytes)
            {
                return false;
            }

            Remove(GetIdsByPeer(heaviest.Key).Last());
        }

        return true;
    }

    private sealed record Entry(UInt128 Digest, Audience Audience, int Bytes, long ExpiresMs, long WrittenMs);
}
