using Hyperspace.Actors.Recursive;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>Runs <c>hyperspace session resume</c>.</summary>
internal static class SessionResumer
{
    /// <inheritdoc cref="ResumeRules.TableContext"/>
    public const string TableContext = ResumeRules.TableContext;

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Resumes a session, and shows progress until no task waits or runs. The exit code is 0 only if all its tasks have completed.</summary>
    public static async Task<Session> RunAsync(CommandContext cli, StateResume request)
    {
        cli.OutcomeIfCanceled = $"The resumed tasks keep running. To stop them, run 'hyperspace session cancel {request.SessionId}'.";
        var session = await cli.CallAsync(request, "Resuming the tasks");
        var started = RealTime.Clock.GetTimestamp();
        using (var line = new TaskProgressLine(Terminal.Error, !Terminal.IsErrorRedirected))
        {
            while (session.Tasks.Waiting + session.Tasks.Running > 0)
            {
                line.Show(ToProgress(session.Tasks), session.Budget.Spent, RealTime.Clock.GetElapsedTime(started), Print.GetWidth(Terminal.Error));
                await Task.Delay(ProgressInterval, RealTime.Clock, cli.Token);
                session = await cli.Api.CallAsync(new StateGet(request.SessionId, From: -1, TaskText: false), cli.Token);
            }
        }

        session = await cli.CallAsync(new StateGet(request.SessionId, request.From));
        cli.ExitCode = session.Tasks switch
        {
            var tasks when tasks.Completed == tasks.Total => 0,
            var tasks when tasks.Completed + tasks.Asking == tasks.Total => TaskCommand.InputRequiredExitCode,
            _ => 1,
        };
        return session;
    }

    private static StepCounts ToProgress(SessionTasks tasks) =>
        new(tasks.Total, tasks.Completed, tasks.Failed + tasks.Canceled, tasks.Running, tasks.WaitReason);
}
