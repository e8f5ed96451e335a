using System.Buffers;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>
/// The free text that agents recently passed to tools. A tool can store it, and echo it in another task. Each tenant has its own, so that its runs do not
/// change how another's are masked. This type is thread-safe.
/// </summary>
internal sealed class RecentWording
{
    private readonly Lock _gate = new();

    // Only letters are compared, so they are extracted once. A buffer holds up to twice its limit, so that it is rarely copied.
    private readonly Dictionary<string, ArrayBufferWriter<char>> _letters = [];
    private long _total;

    /// <summary>Returns the letters of the long arguments of a run's successful calls.</summary>
    public static string Extract(TrajectoryCommands.Record run)
    {
        var values = run.Steps.Where(step => step.Ok).SelectMany(step => RunValues.Read(step.Input));
        var texts = values.Select(value => EchoFilter.GetLetters(EchoFilter.Decode(value.Value)));
        return string.Concat(texts.Where(letters => letters.Length >= EchoFilter.LongPassageLetters));
    }

    /// <summary>Adds the letters that <see cref="Extract"/> returned.</summary>
    public void Add(string? tenant, string letters)
    {
        tenant ??= "";
        lock (_gate)
        {
            _letters.TryAdd(tenant, new());
            _letters[tenant].Write(letters.AsSpan());
            _total += letters.Length;
            if (_letters[tenant].WrittenCount > 2 * MaskingLimits.MaxRecentWording)
            {
                Shrink(tenant, MaskingLimits.MaxRecentWording);
            }

            while (_total > MaskingLimits.MaxWordingOfAllTenants)
            {
                var largest = _letters.MaxBy(entry => entry.Value.WrittenCount);
                Shrink(largest.Key, largest.Value.WrittenCount / 2);
            }
        }
    }

    /// <summary>Returns an error without the passages that repeat a tenant's wording.</summary>
    public string Mask(string? tenant, string error)
    {
        var filter = new EchoFilter(EchoFilter.LongPassageLetters);
        lock (_gate)
        {
            var letters = _letters.GetValueOrDefault(tenant ?? "")?.WrittenMemory ?? default;
            filter.AddLetters(letters[Math.Max(0, letters.Length - MaskingLimits.MaxRecentWording)..]);
        }

        return filter.Mask(error);
    }

    private void Shrink(string tenant, int length)
    {
        var letters = _letters[tenant].WrittenSpan;
        _letters[tenant] = new();
        _letters[tenant].Write(letters[^length..]);
        _total -= letters.Length - length;
    }
}
