using Hyperspace.Client.Api;

namespace Hyperspace.Client.Serving;

/// <summary>The value that a handler returned.</summary>
internal readonly record struct HandlerOutput(object? Value);

/// <summary>A tool call or a task. Exactly one of them is set.</summary>
internal sealed record AssignedWork(AssignedCall? Call, TaskContext? Task)
{
    public string Id => Call?.CallId ?? Task!.TaskId;

    public string? Traceparent => Call?.Traceparent ?? Task?.Assignment.Traceparent;
}

/// <summary>A tool or a worker.</summary>
/// <param name="Name">The tool's name or the task type.</param>
/// <param name="Terms">A <see cref="ToolServe"/> or a <see cref="RecursiveServe"/>.</param>
/// <param name="RunAsync">Runs one assignment.</param>
internal sealed record OfferedService(string Name, IRequest Terms, Func<AssignedWork, CancellationToken, Task<HandlerOutput>> RunAsync);
