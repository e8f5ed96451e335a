using Hyperspace.Client.Api;

namespace Hyperspace.Client.Serving;

/// <summary>The caller of the running task or tool call, whose rights limit the lessons that its handler receives.</summary>
internal sealed class ServedCaller : IDisposable
{
    private static readonly AsyncLocal<ServedCaller?> Ambient = new();

    private volatile string? _onBehalfOf;

    private ServedCaller(string? onBehalfOf) => _onBehalfOf = onBehalfOf;

    /// <summary>The caller for which the calling code works: that of its handler, or of the <c>task serve</c> command that started the program.</summary>
    public static string? Current => Ambient.Value?._onBehalfOf ?? Environment.GetEnvironmentVariable(HyperspaceClientOptions.OnBehalfOfVariable);

    /// <summary>Sets the caller for the calling async method. Dispose the result when the handler returns, because its timers can outlive it.</summary>
    public static ServedCaller Enter(AssignedWork work) => Ambient.Value = new(work.Call?.OnBehalfOf ?? work.Task?.Assignment.OnBehalfOf);

    /// <summary>Adds the current caller to a request that returns lessons or starts further work.</summary>
    public static IRequest AddTo(IRequest request) =>
        request switch
        {
            AgentStep { OnBehalfOf: null } step => step with { OnBehalfOf = Current },
            LearningContext { OnBehalfOf: null } context => context with { OnBehalfOf = Current },
            LearningRecall { OnBehalfOf: null } recall => recall with { OnBehalfOf = Current },
            LessonsAdd { OnBehalfOf: null } add => add with { OnBehalfOf = Current },
            LessonsGet { OnBehalfOf: null } get => get with { OnBehalfOf = Current },
            LessonsList { OnBehalfOf: null } list => list with { OnBehalfOf = Current },
            LessonsPoll { OnBehalfOf: null } poll => poll with { OnBehalfOf = Current },
            PlaybookShow { OnBehalfOf: null } show => show with { OnBehalfOf = Current },
            RecursiveRun { OnBehalfOf: null } run => run with { OnBehalfOf = Current },
            ToolInvoke { OnBehalfOf: null } call => call with { OnBehalfOf = Current },
            _ => request,
        };

    public void Dispose() => _onBehalfOf = null;
}
