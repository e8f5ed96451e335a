using System.Runtime.InteropServices;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>Tracks the audiences of capabilities, and limits the disk space of all strangers' capabilities together.</summary>
internal sealed partial class CapabilityIndex
{
    /// <summary>The part of <see cref="StrangerLimits.MaxMatrixBytes"/> for capabilities, in bytes.</summary>
    public const long MaxStrangerBytes = StrangerLimits.MaxMatrixBytes * 38 / 100;

    private readonly IPeerDirectory? _directory;
    private readonly List<int> _bytes = [];

    // Only capabilities that are not public have an entry.
    private readonly Dictionary<string, Audience> _audiences = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _strangerBytes = new(StringComparer.Ordinal);
    private int _strangerCount;
    private long _directoryVersion = -1;

    /// <summary>
    /// The number of hits that a ranker must return: <see cref="MaxHits"/> plus one for each capability of a stranger. The extra hits keep strangers from
    /// displacing other providers' hits.
    /// </summary>
    public int HitLimit => MaxHits + _strangerCount;

    /// <summary>Returns the audience of a capability. An unknown capability is private, because its ID may be a secret.</summary>
    public Audience GetAudience(string id) => Contains(id) ? _audiences.GetValueOrDefault(id, Audience.Public) : Audience.Private;

    /// <summary>Returns the relation of a capability's provider to this peer.</summary>
    public PeerRelation GetRelation(string id, ProjectScope? scope = null) =>
        _directory?.In(scope ?? ProjectScope.Unrestricted).GetRelation(CapabilityIndexEviction.GetProvider(id)) ?? PeerRelation.Trusted;

    /// <summary>Returns whether a capability's provider is a stranger or is blocked.</summary>
    public bool IsFromStranger(string id) => GetRelation(id) is PeerRelation.Stranger or PeerRelation.Blocked;

    /// <summary>Recounts the strangers' capabilities if the directory has changed, and evicts those that exceed the quota.</summary>
    public void ApplyStrangerQuota()
    {
        if (_directory is null || _directory.Version == _directoryVersion)
        {
            return;
        }

        (_directoryVersion, _strangerCount) = (_directory.Version, 0);
        _strangerBytes.Clear();
        foreach (var id in _numbers.Keys.Where(IsFromStranger))
        {
            CountStranger(id, 1);
        }

        TryFreeStrangerSpace("", 0);
    }

    // The row with its vector and index entry, and the words in the full-text index, which also retains deleted words until its next merge.
    private static int EstimateBytes(string id, int textBytes) => ((CharVectors.Dimensions + 100 + (2 * id.Length)) * 3 / 2) + (6 * textBytes);

    // The heaviest stranger loses capabilities, unless it would then be lighter than the newcomer. Otherwise two providers would evict each other forever.
    private bool TryFreeStrangerSpace(string id, int bytes)
    {
        var newcomerBytes = _strangerBytes.GetValueOrDefault(CapabilityIndexEviction.GetProvider(id)) + bytes;
        for (var total = _strangerBytes.Values.Sum(); total + bytes > MaxStrangerBytes; )
        {
            var heaviest = _strangerBytes.DefaultIfEmpty().MaxBy(stranger => stranger.Value);
            if (heaviest.Value <= newcomerBytes + bytes)
            {
                return false;
            }

            var evicted = GetIdsByPeer(heaviest.Key).Last();
            total -= _bytes[_numbers[evicted]];
            Remove(evicted);
        }

        return true;
    }

    private void CountStranger(string id, int sign)
    {
        var provider = CapabilityIndexEviction.GetProvider(id);
        _strangerCount += sign;
        if ((CollectionsMarshal.GetValueRefOrAddDefault(_strangerBytes, provider, out _) += sign * _bytes[_numbers[id]]) <= 0)
        {
            _strangerBytes.Remove(provider);
        }
    }

    private void SetAudience(string id, Audience audience)
    {
        if (audience == _audiences.GetValueOrDefault(id, Audience.Public))
        {
            return;
        }

        if (audience.IsPublic)
        {
            _audiences.Remove(id);
            _store.Write("DELETE FROM audiences WHERE id = $id", ("$id", id));
        }
        else
        {
            _audiences[id] = audience;
            _store.Write("INSERT OR REPLACE INTO audiences VALUES ($id, $audience)", ("$id", id), ("$audience", audience.Value));
        }
    }
}
