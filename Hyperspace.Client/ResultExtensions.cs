using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Client.Serving;

namespace Hyperspace.Client;

/// <summary>Reads the outputs of tasks, steps and tools, and the data of questions, as typed values.</summary>
public static class ResultExtensions
{
    /// <summary>Returns the output of a completed task.</summary>
    /// <typeparam name="T">A string, a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="HyperspaceException">TOOL_FAILED: the task has not completed.</exception>
    /// <exception cref="JsonException">The output does not match the type.</exception>
    public static T GetOutput<T>(this TaskResult task) =>
        task.Status == "completed"
            ? Read<T>(task.Output)
            : throw new HyperspaceException($"The task {task.TaskId} has the status '{task.Status}'. {task.Error}".TrimEnd(), "TOOL_FAILED");

    /// <summary>Returns the output of a completed step of a task's plan. The task itself may still run, or have failed.</summary>
    /// <typeparam name="T">A string, a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="ArgumentException">The plan has no step with this ID.</exception>
    /// <exception cref="HyperspaceException">TOOL_FAILED: the step has not completed.</exception>
    /// <exception cref="JsonException">The output does not match the type.</exception>
    public static T GetOutput<T>(this TaskResult task, string stepId) =>
        task.Steps.FirstOrDefault(step => step.Id == stepId) switch
        {
            null => throw new ArgumentException($"The task {task.TaskId} has no step '{stepId}'. Pass the ID of one of its Steps.", nameof(stepId)),
            { Status: "completed" } step => Read<T>(step.Output),
            var step => throw new HyperspaceException($"The step '{stepId}' has the status '{step.Status}'. {step.Error}".TrimEnd(), "TOOL_FAILED"),
        };

    /// <summary>Returns the data that came with a worker's question, or the input to approve. Returns the type's default if there is none.</summary>
    /// <typeparam name="T">A string, a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="JsonException">The data does not match the type.</exception>
    public static T? GetData<T>(this OpenQuestion question) => question.Data is null ? default : Read<T>(question.Data);

    /// <summary>Returns the data that a worker sent with its question, or the type's default if there was none.</summary>
    /// <typeparam name="T">A string, a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="JsonException">The data does not match the type.</exception>
    public static T? GetData<T>(this AnsweredQuestion question) => question.Data is null ? default : Read<T>(question.Data);

    /// <summary>Returns the answer to a worker's question.</summary>
    /// <typeparam name="T">A string, which accepts any answer, or a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="HyperspaceException">The answer does not match the type. Catch this and ask again, or else the task is rejected.</exception>
    public static T GetAnswer<T>(this AnsweredQuestion question) => (T)FunctionJson.ReadInput(question.Answer, typeof(T));

    /// <summary>Returns the output of a successful tool call.</summary>
    /// <typeparam name="T">A string, a record, a <see cref="StoredFile"/> or other data.</typeparam>
    /// <exception cref="HyperspaceException">TOOL_FAILED: the tool failed.</exception>
    /// <exception cref="JsonException">The output does not match the type.</exception>
    public static T GetOutput<T>(this ToolResult result) =>
        result.Ok
            ? Read<T>(result.Structured ?? ApiJson.From(result.IsNull == true ? null : result.Content))
            : throw new HyperspaceException(ToolErrors.Read(result), "TOOL_FAILED");

    private static T Read<T>(JsonElement? value) => (T)FunctionJson.Read(value ?? ApiJson.From(null), typeof(T))!;
}
