using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Libp2p;
using ProjectScope = Hyperspace.Contracts.Circles.ProjectScope;
using TaskView = Hyperspace.Contracts.Tasks.TaskView;
using TextOrigin = Hyperspace.Contracts.Wire.TextOrigin;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Recognizes outside text in everything that the API returns to an agent, and derives the origin of the agent's own text. The origin follows what the
/// agent has read instead of what it has copied, because a model can paraphrase.
/// </summary>
internal sealed class OutsideText(ExposureLog log, IPeerDirectory directory)
{
    /// <summary>The API's name for <see cref="TextOrigin.Stranger"/>.</summary>
    public const string Stranger = "stranger";

    /// <summary>The explanation for text that was not shared because of its origin.</summary>
    public const string HeldNotice =
        "It was written after reading a stranger's text, so it stays private until the user approves it. 'hyperspace lessons pending' lists it.";

    /// <summary>Returns the scope in which a caller writes a lesson, a note or a skill.</summary>
    /// <param name="caller">The caller.</param>
    /// <param name="scope">The scope of its request.</param>
    /// <param name="audience">The name of the audience in the request, or null for the default.</param>
    public ProjectScope ForWriting(ApiCaller caller, ProjectScope scope, string? audience)
    {
        var isExplicit = audience is not (null or PeerDirectoryExtensions.PrivateName) && caller.Kind != CallerKind.McpClient;
        if (isExplicit && caller.IsCodingAgent && scope is { Audience.IsPrivate: true, Kind: not Contracts.Circles.ScopeKind.Default })
        {
            scope = scope with { IsConfined = true, UnlistedCheckout = scope.Checkout };
        }

        return scope with
        {
            Origin = caller.IsPerson ? TextOrigin.Person : log.GetOrigin(caller.Reader),
            IsAudienceExplicit = isExplicit,
            IsAudienceFinal = isExplicit && caller.Kind == CallerKind.Program && log.GetInheritedOrigin(caller.Reader) < TextOrigin.Stranger,
        };
    }

    /// <summary>Returns an origin's name in the API.</summary>
    public static string GetName(TextOrigin origin) => Enum.IsDefined(origin) ? origin.ToString().ToLowerInvariant() : Stranger;

    /// <summary>Returns the label of text with an outside origin, or null for any other origin.</summary>
    public static string? GetLabel(string origin) =>
        origin switch
        {
            "web" => "unapproved: written after reading a web page",
            Stranger => "unapproved: written after reading a stranger's text",
            _ => null,
        };

    /// <summary>Returns the function to call with each result and notification of the current caller. It can be called from any thread.</summary>
    /// <remarks>Await its task before returning the text, so that a cluster's next leader has the reading.</remarks>
    public Func<object?, Task> Watch(ResultText text = ResultText.HasOrigin, object? request = null)
    {
        if (text == ResultText.Trusted || RequestScope.Caller is { IsPerson: true } or { ReadsResults: false })
        {
            return _ => Task.CompletedTask;
        }

        var reader = RequestScope.Caller.Reader;
        var getScope = directory.CaptureScope();
        var saved = Task.CompletedTask;
        if (text == ResultText.HasOrigin)
        {
            return value =>
            {
                Inspect(value);
                return saved;
            };
        }

        // A call counts before its result, because an error or a progress report is the provider's text too.
        Inspect(text == ResultText.Web ? TextOrigin.Web : request);
        return _ => saved;

        void Inspect(object? value)
        {
            if (Classify(value, request, peer => !directory.In(getScope()).IsTrusted(peer)) is { } origin)
            {
                // A result also waits for the entry that an earlier notification added.
                var saving = log.RecordAsync(reader, origin);
                if (!saving.IsCompleted)
                {
                    saved = saving;
                }
            }
        }
    }

    private static TextOrigin? Classify(object? value, object? request, Func<string, bool> isStranger)
    {
        return value switch
        {
            TextOrigin origin => origin,
            ToolInvoke call => OfTool(call.ToolId),
            ToolStream call => OfTool(call.ToolId),
            ToolRecover call => OfTool(call.ResultId),
            BridgeAgentCard call => OfTool(call.ToolId),
            Tool tool => StrangerIf(isStranger(tool.Provider)),
            Hit hit => StrangerIf(isStranger(hit.Provider)),
            SkillContent content => StrangerIf(!content.Trusted),
            SkillInstallResult { Skill.Audience: PeerDirectoryExtensions.PublicName } result => StrangerIf(isStranger(result.Skill.Author)),
            IncomingCall call => StrangerIf(isStranger(call.Caller)),
            AssignedCall call => StrangerIf(isStranger(call.Caller)),
            GossipMessage message => StrangerIf(isStranger(message.From ?? "")),
            Contracts.Inference.ChatEvent.Started chat => StrangerIf(isStranger(chat.Seller)),
            AssignedTask => StrangerIf(request is RecursiveServe { Audience: PeerDirectoryExtensions.PublicName }),
            PublicBullet or Lesson { Origin: Stranger } or Bullet { Origin: Stranger } or RecalledItem { Origin: Stranger } => TextOrigin.Stranger,
            PendingRecord { Origin: Stranger } or Run { Trusted: false, Outline: false } => TextOrigin.Stranger,
            Lesson { Subscribed: true } or Bullet { Subscribed: true } or RecalledItem { Lesson.Subscribed: true } => TextOrigin.Web,
            PlaybookText text => text.Subscribed ? TextOrigin.Web : null,
            RecalledMemory note => OfNote(note.Origin, note.Audience, note.Author),
            KeptMemory note => OfNote(note.Origin, note.Audience, note.Author),
            Run run => run.Steps.Where(step => step.Output is not null || step.Error is not null).Max(step => OfTool(step.Name)),

            // MCP tools read their run's session without showing its results.
            Session { AgentId: "mcp" } session => OfAll(session.Trace.Where(step => step.Kind != Contracts.State.StepKinds.Task)),
            Session session => OfAll(session.Trace, session.Tasks.Failures),
            ListedSession session => OfAll(session.Tasks.Failures),
            FailureReason failure => OfWorkers(failure.Workers),
            TraceStep { Kind: Contracts.State.StepKinds.Task } step => step is { Output: null, Error: null } ? null : OfWorkers(step.Workers),
            TraceStep step => OfTool(step.Name),

            TaskResult { Progress: { } summary } => summary.Workers.Max(OfWorkers),
            TaskResult task => task.Steps.Max(step => OfWorkers(step.Workers)),
            TaskView task => task.Steps.Max(step => OfWorkers(step.Workers)),
            TaskProgress progress => OfAll(progress.Task),
            Either<IReadOnlyList<Tool>, Discovery> found => OfAll(found.List ?? found.Record!.Tools),
            RunContext context => OfAll(context.Bullets, context.PublicBullets, context.Notes, context.Exemplars),
            LessonPage page => OfAll(page.Lessons, page.PublicLessons ?? []),
            ReviewQueue queue => queue.Run is { } run ? OfAll(run with { Steps = [.. run.Steps, .. queue.Earlier.SelectMany(turn => turn.Steps)] }) : null,
            PendingPage page => OfAll(page.Records),
            ExportedMemories(var notes, _) => OfAll(notes),
            IEnumerable<object> items => OfAll(items),
            null or ListedTask or Lesson or Bullet or RecalledItem or PendingRecord or SkillInstallResult => null,
            Subscription or ServedTaskType or CancelledTask or ToolOffer or CancelledCall or Contracts.Inference.ChatEvent => null,
            _ => TextOrigin.Stranger,
        };

        static TextOrigin? StrangerIf(bool isOutside) => isOutside ? TextOrigin.Stranger : null;
        TextOrigin? OfAll(params IEnumerable<object> items) => items.Max(item => Classify(item, request, isStranger));

        TextOrigin? OfWorkers(string? ids) => ids is null ? TextOrigin.Stranger : ids.Split(' ').Max(OfTool);

        TextOrigin? OfNote(string? origin, string? audience, string author) =>
            StrangerIf(origin == Stranger || (audience == PeerDirectoryExtensions.PublicName && isStranger(author)));

        TextOrigin? OfTool(string? id)
        {
            if (id?.Split('/') is not [var peer, .., var name] || !PeerId.TryParse(peer, out _))
            {
                return null;
            }

            if (isStranger(peer))
            {
                return TextOrigin.Stranger;
            }

            return WebTools.Contains(name) ? TextOrigin.Web : null;
        }
    }
}
