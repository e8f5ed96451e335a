using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Client.Serving;

namespace Hyperspace.Client;

/// <summary>Reads the outputs of tasks and tools as typed values.</summary>
public static class ResultExtensions
{
    /// <summary>Returns the output of a completed task.</summary>
    /// <typeparam name="T">A string, a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="HyperspaceException">TOOL_FAILED: the task has not completed.</exception>
    /// <exception cref="JsonException">The output does not match the type.</exception>
    public static T GetOutput<T>(this TaskResult task) =>
        task.Status == "completed"
            ? (T)FunctionJson.Read(task.Output ?? ApiJson.From(null), typeof(T))!
            : throw new HyperspaceException($"The task {task.TaskId} has the status '{task.Status}'. {task.Error}".TrimEnd(), "TOOL_FAILED");

    /// <summary>Returns the output of a successful tool call.</summary>
    /// <typeparam name="T">A string, a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="HyperspaceException">TOOL_FAILED: the tool failed.</exception>
    /// <exception cref="JsonException">The output does not match the type.</exception>
    public static T GetOutput<T>(this ToolResult result) =>
        result.Ok
            ? (T)FunctionJson.Read(result.Structured ?? ApiJson.From(result.Content), typeof(T))!
            : throw new HyperspaceException(ToolErrors.Read(result), "TOOL_FAILED");
}
