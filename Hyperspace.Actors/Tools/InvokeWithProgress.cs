using Akka.Actor;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>A tool call whose progress is reported to a callback in this process. The reply is that of <see cref="ToolCommands.Invoke"/>.</summary>
/// <param name="Invoke">The call.</param>
/// <param name="OnProgress">Receives each report, on an arbitrary thread. The callback must not block.</param>
public sealed record InvokeWithProgress(ToolCommands.Invoke Invoke, Action<ToolProgress> OnProgress) : INoSerializationVerificationNeeded;
