namespace Hyperspace.Actors.Network.Access;

/// <summary>
/// Erases the text of deleted records from the log of data that has left this peer. The log entries remain, with their recipients and times. The methods
/// write to disk and never throw. This type is thread-safe.
/// </summary>
public interface ISharedListEraser
{
    /// <summary>Erases the text of notes or runs by envelope ID, and of calls by request ID.</summary>
    void EraseRecords(IReadOnlyList<string> ids);

    /// <summary>Erases the text of lessons.</summary>
    void EraseLessons(string taskType, IReadOnlyList<string> texts);
}
