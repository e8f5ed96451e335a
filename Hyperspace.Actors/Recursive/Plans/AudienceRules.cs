using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Plans;

/// <summary>
/// Decides the audience of each step. A step can state only one of its task's <see cref="TaskRequest.StepAudiences"/>. The API grants those that the
/// caller could give a whole task, and a plan from <c>$from</c> gets only those within the audience of the step that runs it.
/// </summary>
internal static class AudienceRules
{
    /// <summary>The explanation of <see cref="TaskRequest.IsForStrangersOnly"/>.</summary>
    public const string StrangersOnly =
        "A stranger's plan runs only on strangers if its results could reach one. To allow more, pass the plan through an approval or a trusted worker.";

    /// <summary>Returns a valid request with the audience, and therefore the scope, of one of its steps.</summary>
    public static TaskRequest ForStep(this TaskRequest request, PlanStep step) =>
        step.AudienceName is { } name ? request with { Audience = request.StepAudiences.First(named => named.Name == name).Audience } : request;

    /// <summary>Gives the subtask of a nested plan its step's audience, and the audiences that its own steps may state.</summary>
    public static TaskRequest Inherit(TaskRequest subtask, TaskRequest parent, PlanStep step, IPeerDirectory directory)
    {
        var outer = parent.ForStep(step);
        var isUntrusted = parent.IsPlanUntrusted || PlanReader.IsReference(StrictJson.ParseNode(step.Work));
        return subtask with
        {
            Audience = outer.Audience,
            IsPlanUntrusted = isUntrusted,
            StepAudiences = isUntrusted
                ? [.. ListWithin(outer).Select(audience => new NamedAudience(directory.GetAudienceName(audience), audience)).DistinctBy(named => named.Name)]
                : parent.StepAudiences,
        };
    }

    /// <summary>Returns whether the results of a step can reach a stranger without an approval. Those of a subtask can go anywhere.</summary>
    public static bool MayReachStranger(TaskRequest request, StepPlan plan, PlanStep source, IPeerDirectory directory)
    {
        HashSet<string> seen = [];
        List<PlanStep> readers = [source];
        for (var i = 0; i < readers.Count; i++)
        {
            var dependents = plan.Dependents[readers[i].Id].Where(seen.Add).Select(id => plan.Steps[plan.Positions[id]]);
            readers.AddRange(dependents.Where(step => step.Kind != StepKind.Approval));
        }

        return request.Lineage.Path.Count > 0 || readers.Exists(IsOpen);

        bool IsOpen(PlanStep step) =>
            request.ForStep(step).Audience is { IsPublic: true }
            || (step.NamesWorker && !directory.IsTrusted(new ToolId(step.Work).GetProvider()))
            || (step.Kind == StepKind.Plan && step != source);
    }

    /// <summary>Returns the refusal for the first step that states an audience which its task was not granted, or null.</summary>
    public static Refusal? Validate(TaskRequest request, StepPlan plan) =>
        plan.Steps.FirstOrDefault(step => step.AudienceName is { } name && request.StepAudiences.All(named => named.Name != name)) is { } wider
            ? Deny(request, $"Step '{wider.Id}' states an audience outside that of its plan. No step of that plan was sent or paid.")
            : null;

    /// <summary>Returns the refusal for a step that names a tool outside its audience, or null. The caller's own step without one may name any.</summary>
    public static Refusal? ValidateNamedWorker(TaskRequest task, PlanStep step, IPeerDirectory directory)
    {
        var mayNameAny = !task.IsPlanUntrusted && step.AudienceName is null;
        if (mayNameAny || !step.NamesWorker || ToolDefinitionValidation.ParseId(new(step.Work)) is not var (provider, _))
        {
            return null;
        }

        var request = task.ForStep(step);
        var peer = provider.ToString();
        if (task.IsForStrangersOnly && directory.IsTrusted(peer))
        {
            return new(ErrorCodes.OperationDenied, $"Step '{step.Id}' names a tool of a trusted peer, and was not sent or paid. {StrangersOnly}");
        }

        var isInAudience =
            directory.IsInAudience(peer, request.Audience ?? request.Owner)
            || (request is { Audience: null, Scope.IsPrivateProject: false } && directory.In(request.Scope).IsTrusted(peer));
        return isInAudience ? null : Deny(request, $"Step '{step.Id}' names a tool of {peer}, which is outside its audience. The step was not sent or paid.");
    }

    // Within another circle than the owner's, 'private' would return to the owner's scope and open its tools.
    private static Audience[] ListWithin(TaskRequest request) =>
        request.Audience switch
        {
            { IsPublic: true } => [Audience.Public, request.Owner, request.Scope.Private],
            { } audience when audience != request.Owner => [audience],
            _ => [request.Owner, request.Scope.Private],
        };

    private static Refusal Deny(TaskRequest request, string problem) =>
        new(
            ErrorCodes.OperationDenied,
            request.IsPlanUntrusted
                ? $"{problem} A plan from $from cannot widen its audience. To allow it, set 'audience' on your step that runs the plan."
                : $"{problem} Change or remove the step's 'audience'."
        );
}
