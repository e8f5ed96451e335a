using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// A running step of a state machine, written as an async method. Unlike a <see cref="Task"/>, a flow always resumes on the thread that completes what it
/// awaits, so the same inputs give the same result. An exception is a bug, and reaches that thread. Await only other flows.
/// </summary>
[AsyncMethodBuilder(typeof(FlowBuilder))]
internal class Flow : INotifyCompletion
{
    private List<Action>? _continuations;

    public static Flow Completed { get; } = new() { IsCompleted = true };

    public bool IsCompleted { get; private set; }

    public Flow GetAwaiter() => this;

    public void GetResult() => System.Diagnostics.Debug.Assert(IsCompleted, "The flow is still running.");

    public void OnCompleted(Action continuation) => (_continuations ??= []).Add(continuation);

    /// <summary>Resumes the flows that await this flow, in order.</summary>
    public void Complete()
    {
        IsCompleted = true;
        var continuations = _continuations;
        _continuations = null;
        continuations?.ForEach(resume => resume());
    }
}

/// <summary>A <see cref="Flow"/> with a result.</summary>
[AsyncMethodBuilder(typeof(FlowBuilder<>))]
internal sealed class Flow<T> : Flow
{
    private T _result = default!;

    public new Flow<T> GetAwaiter() => this;

    public new T GetResult() => _result;

    public void Complete(T result)
    {
        _result = result;
        Complete();
    }
}

[SuppressMessage("Performance", "CA1822", Justification = "The compiler requires instance methods.")]
internal sealed class FlowBuilder
{
    public Flow Task { get; } = new();

    public static FlowBuilder Create() => new();

    public void Start<TMachine>(ref TMachine machine)
        where TMachine : IAsyncStateMachine => machine.MoveNext();

    public void SetStateMachine(IAsyncStateMachine _) { }

    public void SetResult() => Task.Complete();

    public void SetException(Exception exception) => ExceptionDispatchInfo.Throw(exception);

    public void AwaitOnCompleted<TAwaiter, TMachine>(ref TAwaiter awaiter, ref TMachine machine)
        where TAwaiter : Flow
        where TMachine : IAsyncStateMachine => awaiter.OnCompleted(machine.MoveNext);

    // The constraint makes awaiting a task a compile error.
    public void AwaitUnsafeOnCompleted<TAwaiter, TMachine>(ref TAwaiter awaiter, ref TMachine machine)
        where TAwaiter : Flow
        where TMachine : IAsyncStateMachine => AwaitOnCompleted(ref awaiter, ref machine);
}

[SuppressMessage("Performance", "CA1822", Justification = "The compiler requires instance methods.")]
internal sealed class FlowBuilder<T>
{
    public Flow<T> Task { get; } = new();

    public static FlowBuilder<T> Create() => new();

    public void Start<TMachine>(ref TMachine machine)
        where TMachine : IAsyncStateMachine => machine.MoveNext();

    public void SetStateMachine(IAsyncStateMachine _) { }

    public void SetResult(T result) => Task.Complete(result);

    public void SetException(Exception exception) => ExceptionDispatchInfo.Throw(exception);

    public void AwaitOnCompleted<TAwaiter, TMachine>(ref TAwaiter awaiter, ref TMachine machine)
        where TAwaiter : Flow
        where TMachine : IAsyncStateMachine => awaiter.OnCompleted(machine.MoveNext);

    // The constraint makes awaiting a task a compile error.
    public void AwaitUnsafeOnCompleted<TAwaiter, TMachine>(ref TAwaiter awaiter, ref TMachine machine)
        where TAwaiter : Flow
        where TMachine : IAsyncStateMachine => AwaitOnCompleted(ref awaiter, ref machine);
}
