namespace Hyperspace.Actors.Tools.Common;

/// <summary>The state of a tool's backend, according to one call or probe, from best to worst.</summary>
internal enum BackendStatus
{
    /// <summary>The backend handled the request, even if it rejected it.</summary>
    Up,

    /// <summary>The backend returned status 500, which many working servers also do for a bad request.</summary>
    Erring,

    /// <summary>The backend is unreachable, or returned status 502 to 504.</summary>
    Down,
}
