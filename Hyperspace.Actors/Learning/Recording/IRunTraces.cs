using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Follows erased runs to the lessons and stored results that came from them. A failure is thrown. This type is thread-safe.</summary>
internal interface IRunTraces
{
    /// <summary>Deletes this peer's stored results of calls.</summary>
    Task EraseResultsAsync(IEnumerable<ByteString> tags);

    /// <summary>Withholds the lessons that have lost their last run. Returns all lessons that cite the runs, or that an erasure has withheld.</summary>
    Task<List<LessonInfo>> WithholdLessonsAsync(List<RunRated> changes);
}
