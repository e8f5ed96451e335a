using System.Buffers;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>The free text that agents recently passed to tools. A tool can store it, and echo it in another task. This type is not thread-safe.</summary>
internal sealed class RecentWording
{
    // Only letters are compared, so they are extracted once. The buffer holds up to twice the limit, so that it is rarely copied.
    private ArrayBufferWriter<char> _letters = new();

    private ReadOnlyMemory<char> Recent => _letters.WrittenMemory[Math.Max(0, _letters.WrittenCount - ReflectionLimits.MaxRecentWording)..];

    /// <summary>Adds the arguments of a run's successful calls.</summary>
    public void Add(TrajectoryCommands.Record run)
    {
        var values = run.Steps.Where(step => step.Ok).SelectMany(step => RunValues.Read(step.Input));
        var texts = values.Select(value => EchoFilter.GetLetters(EchoFilter.Decode(value.Value)));
        _letters.Write(string.Concat(texts.Where(letters => letters.Length >= EchoFilter.LongPassageLetters)).AsSpan());
        if (_letters.WrittenCount > 2 * ReflectionLimits.MaxRecentWording)
        {
            var recent = Recent;
            _letters = new();
            _letters.Write(recent.Span);
        }
    }

    /// <summary>Returns a filter for the text so far.</summary>
    public EchoFilter CreateFilter()
    {
        var filter = new EchoFilter(EchoFilter.LongPassageLetters);
        filter.AddLetters(Recent);
        return filter;
    }
}
