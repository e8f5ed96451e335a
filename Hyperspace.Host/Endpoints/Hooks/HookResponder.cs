using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.CodingAgents.Instructions;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Passes a hook's event to the <see cref="HookAdvisor"/>, in the scope of the agent's folder.</summary>
internal sealed class HookResponder(
    HookAdvisor advisor,
    LessonResults lessons,
    IPeerDirectory directory,
    ExposureLog exposures,
    RepositoryLists repositories,
    PeerOptions options
)
{
    /// <summary>Returns the reason to deny a requested tool, or the context to add after any other event. An empty string means no action.</summary>
    /// <param name="input">The hook's input.</param>
    /// <param name="observed">The input's event.</param>
    /// <param name="mode">The agent's own limit for hooks. The peer's setting also applies.</param>
    /// <param name="caller">The caller for which the agent works, or null.</param>
    /// <param name="cancellationToken">Canceled when the hook has timed out. The lessons are then delivered with the next event.</param>
    public async Task<string> RespondAsync(HookInput input, HookEvent observed, HookMode mode, WorkCaller? caller, CancellationToken cancellationToken)
    {
        RequestScope.Begin(ApiCaller.Anonymous with { Folder = input.Folder, OnBehalfOf = caller });
        Track(input, observed);
        if (mode == HookMode.Off || options.Hooks == HookMode.Off)
        {
            return "";
        }

        var context = new HookContext(input.Context, input.Session, input.Folder, directory.GetRequestScope())
        {
            MayDeny = mode == HookMode.Deny && options.Hooks == HookMode.Deny,
            CallsPeer = input.CallsPeer,
            CallsPerContext = input.Adapter.CallsPerContext,
            Notice = RequestScope.IsUnbound ? $"Hyperspace: {RequestScope.UnboundNotice}" : null,
            FindPrompt = input.FindPrompt,
            IsLoaded = new LoadedInstructions(input.Adapter, input.Folder).Contains,
        };
        return await advisor.RespondAsync(context, observed, Deliver, cancellationToken);

        string Deliver(SelectedLesson selected, bool isMatch)
        {
            // A publisher's lesson is outside text, like a web page.
            if (selected.Lesson.IsSubscribed)
            {
                exposures.OnSession(LocalReader.ForSession(input.Session, input.Folder), PeerCallChange.None, hasReadWeb: true, [null]);
            }

            return Format(selected, isMatch);
        }
    }

    private void Track(HookInput input, HookEvent observed)
    {
        var call = (observed, input.CallsPeer) switch
        {
            (HookEvent.ToolRequested, true) => PeerCallChange.Started,
            (HookEvent.PromptSubmitted, _) or (_, true) => PeerCallChange.Ended,
            _ => PeerCallChange.None,
        };
        var places = new WorkPlaces(input, directory.Projects).List((observed as HookEvent.ToolRequested)?.Action);
        exposures.OnSession(LocalReader.ForSession(input.Session, input.Folder), call, input.ReadsWeb, places);
        if (observed is HookEvent.PromptSubmitted)
        {
            repositories.Remember(input.Folder);
        }
    }

    private string Format(SelectedLesson selected, bool isMatch) =>
        isMatch
            ? LessonText.Format(
                LessonText.ToItem(lessons.ToApi(selected.Entry), directory.GetRequestScope()) with
                {
                    Confirmations = selected.Lesson.Evidence.Confirmations,
                }
            )
            : LessonText.FormatBrief(selected, directory.GetDisplayName(selected.Entry.Author));
}
