namespace Hyperspace.Actors.Recursive.Common;

/// <summary>The state of a handler's work.</summary>
internal enum HandlerStatus
{
    Running,
    Ended,
    Canceled,
}
