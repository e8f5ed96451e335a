using Hyperspace.Client.Api;

namespace Hyperspace.Client.Transport;

/// <summary>Counts the tasks of each session, so that the peer also knows of those that the client holds back. This type is thread-safe.</summary>
internal sealed class BurstCounter
{
    private const int MaxSessions = 1024;

    // The client holds back no task of a smaller burst.
    private const int MinBurst = 96;

    private readonly Dictionary<string, int> _tasks = new(StringComparer.Ordinal);

    /// <summary>Counts a request if it waits for a task in a session. A caller may first start the same task without waiting.</summary>
    public void Add(IRequest request)
    {
        if (request is RecursiveRun { Wait: true, SessionId: { } session })
        {
            lock (_tasks)
            {
                if (_tasks.Count == MaxSessions && !_tasks.ContainsKey(session))
                {
                    _tasks.Remove(_tasks.MinBy(known => known.Value).Key);
                }

                _tasks[session] = _tasks.GetValueOrDefault(session) + 1;
            }
        }
    }

    /// <summary>Returns a request with the current count of its session, if it is part of a burst.</summary>
    public IRequest Annotate(IRequest request)
    {
        if (request is not RecursiveRun { SessionId: { } session } run)
        {
            return request;
        }

        lock (_tasks)
        {
            return _tasks.GetValueOrDefault(session) is > MinBurst and var count ? run with { ExpectedTasks = count } : run;
        }
    }
}
