using System.Buffers;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>The free text that agents recently passed to tools. A tool can store it, and echo it in another task. This type is thread-safe.</summary>
internal sealed class RecentWording
{
    private readonly Lock _gate = new();

    // Only letters are compared, so they are extracted once. The buffer holds up to twice the limit, so that it is rarely copied.
    private ArrayBufferWriter<char> _letters = new();

    private ReadOnlyMemory<char> Recent => _letters.WrittenMemory[Math.Max(0, _letters.WrittenCount - MaskingLimits.MaxRecentWording)..];

    /// <summary>Adds the arguments of a run's successful calls.</summary>
    public void Add(TrajectoryCommands.Record run)
    {
        var values = run.Steps.Where(step => step.Ok).SelectMany(step => RunValues.Read(step.Input));
        var texts = values.Select(value => EchoFilter.GetLetters(EchoFilter.Decode(value.Value)));
        var added = string.Concat(texts.Where(letters => letters.Length >= EchoFilter.LongPassageLetters));
        lock (_gate)
        {
            _letters.Write(added.AsSpan());
            if (_letters.WrittenCount > 2 * MaskingLimits.MaxRecentWording)
            {
                var recent = Recent;
                _letters = new();
                _letters.Write(recent.Span);
            }
        }
    }

    /// <summary>Returns a filter for the text so far.</summary>
    public EchoFilter CreateFilter()
    {
        var filter = new EchoFilter(EchoFilter.LongPassageLetters);
        lock (_gate)
        {
            filter.AddLetters(Recent);
        }

        return filter;
    }
}
