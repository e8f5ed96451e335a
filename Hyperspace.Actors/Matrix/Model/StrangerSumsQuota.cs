using System.Runtime.InteropServices;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Limits the total size of strangers' success and failure counts (sums) in a model. Data is evicted first from the stranger with the highest ratio of
/// size to trust weight. This type is not thread-safe.
/// </summary>
internal sealed class StrangerSumsQuota
{
    /// <summary>The part of <see cref="StrangerLimits.MaxMatrixBytes"/> for sums, in bytes.</summary>
    public const long MaxSavedBytes = StrangerLimits.MaxMatrixBytes * 28 / 100;

    /// <summary>The maximum size of the sums that are held in memory for ranking, measured as the bytes that they would use on disk.</summary>
    public const long MaxCachedBytes = 2_000_000;

    // An author with zero weight still gets a small share.
    private const double MinWeight = 1.0 / 16;

    private readonly MatrixModel _model;
    private readonly ITrust _trust;
    private readonly IPeerDirectory _directory;
    private readonly long _maxBytes;
    private readonly Dictionary<string, long> _rowBytes = new(StringComparer.Ordinal);

    /// <summary>Creates a quota that tracks a model.</summary>
    public StrangerSumsQuota(MatrixModel model, ITrust trust, IPeerDirectory directory, long maxBytes)
    {
        _model = model;
        _trust = trust;
        _directory = directory;
        _maxBytes = maxBytes;
        foreach (var author in model.PublicAuthors)
        {
            _rowBytes[author] = model.GetSums(author).Sum(sums => EstimateBytes(author, sums.Key, sums.Value));
        }

        model.Changed += OnChanged;
    }

    /// <summary>Evicts strangers' sums until they fit the quota.</summary>
    public void Shrink()
    {
        var strangers = _rowBytes.Keys.Where(author => !_directory.IsTrusted(author)).ToList();
        var total = strangers.Sum(GetBytes);
        while (total > _maxBytes)
        {
            var heaviest = strangers.MaxBy(author => GetBytes(author) / (_trust.GetWeight(author) + MinWeight))!;
            var others = total - GetBytes(heaviest);
            var target = GetBytes(heaviest) * 7 / 8;
            do
            {
                _model.EvictLast(heaviest);
                total = others + GetBytes(heaviest);
            } while (total > _maxBytes && GetBytes(heaviest) > target);
        }
    }

    // A row in the sums table. A term has a hash and two variable-length counts.
    private static long EstimateBytes(string author, string capability, OutcomeSums sums)
    {
        var key = author.Length + System.Text.Encoding.UTF8.GetByteCount(capability) + 16;
        var terms = sums.Terms.Length * (sums.Outcomes < 128 ? 6 : 14);
        return sums.Outcomes == 0 ? 0 : SqliteFile.EstimateRowBytes((2 * key) - author.Length + terms);
    }

    private long GetBytes(string author) => _rowBytes.GetValueOrDefault(author);

    private void OnChanged(SumsChange change)
    {
        var (author, capability, before, after) = change;
        if (OutcomeSource.IsPublic(author) && !_model.IsSelf(author))
        {
            ref var bytes = ref CollectionsMarshal.GetValueRefOrAddDefault(_rowBytes, author, out _);
            bytes += EstimateBytes(author, capability, after) - EstimateBytes(author, capability, before);
            if (bytes == 0)
            {
                _rowBytes.Remove(author);
            }
        }
    }
}
