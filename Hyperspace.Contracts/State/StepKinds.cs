namespace Hyperspace.Contracts.State;

/// <summary>The kinds of step in a session's trace. Only kinds that several components use are listed here.</summary>
public static class StepKinds
{
    /// <summary>A tool call.</summary>
    public const string Tool = "tool";

    /// <summary>A tool call that read local files. Other peers can see that the call was made, but cannot see its input or output.</summary>
    public const string Private = "private-tool";

    /// <summary>A direct payment to a peer, made independently of any tool call.</summary>
    public const string Payment = "payment";

    /// <summary>A step for a task. Its cost includes all of the subtasks.</summary>
    public const string Task = "task";

    /// <summary>A model request. The step holds neither the prompt nor the response.</summary>
    public const string Inference = "inference";
}
