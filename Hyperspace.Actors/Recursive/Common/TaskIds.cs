using System.Security.Cryptography;
using System.Text;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>Derives the IDs of tasks that must not start twice.</summary>
public static class TaskIds
{
    private const int IdBytes = 16;

    /// <summary>Derives a task ID from an idempotency key.</summary>
    public static string Derive(string key) => "task_" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)).AsSpan(0, IdBytes));

    /// <summary>Returns the ID of the task that resumes a task. It is derived, so that a retry never pays for the remaining steps twice.</summary>
    public static TaskId GetSuccessor(TaskId task) => new(Derive($"resume\n{task}"));
}
