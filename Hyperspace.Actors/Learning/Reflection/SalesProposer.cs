using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>
/// Draws lessons from the calls that this peer served, and proposes them to the seller. It states an argument's form itself, and asks the configured
/// model about other failures. Its evidence is the call history, so a restart loses none.
/// </summary>
internal sealed class SalesProposer(IReadOnlyActorRegistry registry) : ILessonProposer
{
    private const int MaxRepairsPerBuyer = 4;
    private const int MaxRepairs = 128;
    private const int MaxRunsInPrompt = 6;
    private const int MaxQuestions = 16;
    private const int MinWordLength = 3;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMinutes(10);
    private static readonly string Preface =
        $"The tool's buyers will read these lessons. Write each in your own words and in at most {SellerLessonLimits.MaxLength} characters, "
        + "without quoting an error or an argument's value in its text.\n";

    private readonly List<Question> _questions = [];
    private readonly Queue<(string Tool, string Cause)> _asked = [];

    /// <summary>Proposes the rules that a tool's latest calls show, and notes the failures that need a model. Returns a refusal, or null.</summary>
    public async Task<Refusal?> ReviewAsync(string name)
    {
        var tools = await AskAsync<ActorKeys.Tools, ToolList>(new ToolCommands.List()).ConfigureAwait(false);
        if (tools.Value?.Tools.FirstOrDefault(tool => tool.Definition.Name == name)?.Definition is not { } definition)
        {
            return tools.Refusal;
        }

        var history = await AskAsync<ActorKeys.CallHistory, CallHistory>(new ListServedCalls(name, null, SellerLessonLimits.MaxCalls, 0)).ConfigureAwait(false);
        var known = await AskAsync<ActorKeys.Tools, SellerLessons>(new SellerLessonCommands.List(name)).ConfigureAwait(false);
        if (history.IsRefused || known.IsRefused)
        {
            return history.Refusal ?? known.Refusal;
        }

        // The history cuts long arguments, which would then seem to lack all their names.
        var calls = history.Value.Calls.Where(call => StrictJson.TryParseObject(Encoding.UTF8.GetBytes(call.Arguments)) is not null).ToList();
        var repairs = FindRepairs(calls);
        var words = RunValues.Split($"{definition.Name} {definition.Description} {definition.InputSchema}").ToHashSet();
        var successes = calls.Where(call => call.Ok).Select(call => RunValues.Read(call.Arguments));
        var rules = ArgumentRules.Find(repairs, [.. successes], words).ToList();
        foreach (var cause in repairs.Except(rules.SelectMany(rule => rule.Repairs)).GroupBy(repair => repair.Failure.Cause))
        {
            Note(new Question(name, cause.Key, [.. cause.DistinctBy(repair => repair.Buyer)], words, known.Value.Lessons));
        }

        return await ProposeAsync(rules.Select(rule => new SellerLesson(name, rule.Text, $"argument {rule.Path}", CallRepair.CountBuyers(rule.Repairs))))
            .ConfigureAwait(false);
    }

    /// <summary>Returns a request about a failure that several buyers repaired, or null if there is none.</summary>
    public Task<ModelRequest?> PlanAsync(ReflectingModel model, IReadOnlySet<object> busy)
    {
        if (model.Name is not null || _questions.Find(question => !busy.Contains(question.Tool)) is not { } next)
        {
            return Task.FromResult<ModelRequest?>(null);
        }

        var current = next.Known.Select(lesson => new CurrentLesson(lesson.Id, lesson.Text, IsGenerated: true)
        {
            Stage = lesson.Status == SellerLessonStatus.Rejected ? StageKind.Retired : StageKind.Active,
        });
        var batch = new ReflectionBatch([.. next.Repairs.Take(MaxRunsInPrompt).Select(repair => repair.Run)], [.. current]);
        // Strangers' calls must not spend all tokens.
        return Task.FromResult<ModelRequest?>(new Request(next, batch) { ReservedShare = 0.5 });
    }

    private static List<CallRepair> FindRepairs(List<CallServed> newestFirst)
    {
        var pairs = newestFirst
            .Where(call => call.Caller is { Value.Length: > 0 })
            .GroupBy(call => call.Caller)
            .SelectMany(calls => calls.Skip(1).Zip(calls).Where(IsRepair).Take(MaxRepairsPerBuyer));
        var repairs = pairs.Take(MaxRepairs).Select(pair => ToRepair(pair.First, pair.Second));
        return [.. repairs.Where(repair => repair.Run.Failures is [{ IsTransient: false, IsEvaded: false } failure] && !failure.Overrides.Any())];

        static bool IsRepair((CallServed Failed, CallServed Retry) pair) =>
            pair.Retry.Ok && ErrorText.HasCode(pair.Failed.Error, ErrorCodes.ToolFailed) && pair.Retry.At - pair.Failed.At <= MaxRetryDelay;
    }

    private static CallRepair ToRepair(CallServed failed, CallServed retry)
    {
        var buyer = failed.Caller!.Value.Value;
        var run = new TrajectoryCommands.Record(TaskTypes.Default, buyer, [ToStep(failed), ToStep(retry)], null, 0, null) { Scope = ProjectScope.Unrestricted };

        // Every lesson awaits the seller anyway, so the validator's other reasons for holding one must stay visible.
        var masked = ReflectedRun.From(buyer, RunMasker.Mask(run, hasOutsideText: false));
        return new CallRepair(buyer, RunValues.Read(failed.Arguments), RunValues.Read(retry.Arguments), masked);

        static TrajectoryStepView ToStep(CallServed call) =>
            new(StepKinds.Tool, call.Tool, null, call.Arguments, null, Amount.MicroUsdc(0), call.Duration, call.Ok, call.Error);
    }

    /// <summary>Returns the reason that a model's lesson must not be offered to strangers, or null.</summary>
    private static string? FindFault(DerivedLesson lesson, Question question)
    {
        var errors = new EchoFilter();
        question.Repairs.ForEach(repair => errors.Add(repair.Failure.Error));
        if (errors.IsEchoedIn(lesson.Text))
        {
            return "it quotes an error";
        }

        // A code that the backend listed before the buyer used it is the seller's word.
        var buyersWords =
            from repair in question.Repairs
            let failed = GetWords(repair.Failed)
            from word in failed.Concat(GetWords(repair.Retry))
            where word.Length >= MinWordLength && (failed.Contains(word) || !TaskValues.Lists(repair.Run, word))
            select word;
        var repeated = buyersWords.Except(question.SellersWords, StringComparer.OrdinalIgnoreCase);
        return repeated.Intersect(RunValues.Split(lesson.Text), StringComparer.OrdinalIgnoreCase).Any() ? "it repeats a buyer's text" : lesson.Hold;

        // The model never sees free text, so a lesson shares its ordinary words only by chance.
        static List<string> GetWords(List<CallArgument> arguments) =>
            [
                .. arguments.SelectMany(argument =>
                    RunValues.Split($"{argument.Path.Replace('.', ' ')} {(RunMasker.IsFreeText(argument.Value, new()) ? "" : argument.Value)}")
                ),
            ];
    }

    private void Note(Question question)
    {
        var isKnown = _asked.Contains((question.Tool, question.Cause)) || question.Known.Any(lesson => lesson.Subject == question.Subject);
        _questions.RemoveAll(old => (old.Tool, old.Cause) == (question.Tool, question.Cause));
        if (!isKnown && question.Repairs.Count >= SellerLessonLimits.MinBuyers && _questions.Count < MaxQuestions)
        {
            _questions.Add(question);
        }
    }

    /// <inheritdoc/>
    public async Task<ReflectionEnded?> CompleteAsync(ModelRequest request, ModelReply reply)
    {
        if (reply.Answer is not { } answer)
        {
            return null;
        }

        var (question, batch) = (Request)request;
        _questions.RemoveAll(old => (old.Tool, old.Cause) == (question.Tool, question.Cause));
        _asked.Enqueue((question.Tool, question.Cause));
        if (_asked.Count > ReflectionLimits.MaxRuns)
        {
            _asked.Dequeue();
        }

        var validated = FailureValidator.Review(batch, answer);
        var faults = validated.Lessons.ToLookup(lesson => FindFault(lesson, question));
        var lessons = faults[null].Take(1).Select(lesson => new SellerLesson(question.Tool, lesson.Text, question.Subject, question.Repairs.Count));
        var refusal = await ProposeAsync(lessons).ConfigureAwait(false);
        return new([], [.. validated.Rejected, .. faults.Select(fault => fault.Key).Append(refusal?.Message).OfType<string>()]);
    }

    private async Task<Refusal?> ProposeAsync(IEnumerable<SellerLesson> lessons)
    {
        Refusal? refusal = null;
        foreach (var lesson in lessons)
        {
            var proposed = await AskAsync<ActorKeys.Tools, SellerLessons>(new SellerLessonCommands.Propose(lesson)).ConfigureAwait(false);
            refusal = proposed.Refusal ?? refusal;
        }

        return refusal;
    }

    private async Task<Reply<T>> AskAsync<TKey, T>(object command)
        where T : class
    {
        try
        {
            var reply = await registry.Get<TKey>().AskAsync<object>(command, Timeout).ConfigureAwait(false);
            return reply is Refusal refusal ? refusal : (T)reply;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"The tools did not respond within {Timeout.TotalSeconds} seconds. Check the disk or the database.");
        }
    }

    private sealed record Request(Question Question, ReflectionBatch Batch)
        : ModelRequest(Question.Tool, Audience.Private, Preface + Batch.ToPrompt(), ReflectionLimits.MaxAnswerTokens, Runs: []);

    /// <summary>One error of a tool, with one repair by each buyer.</summary>
    private sealed record Question(string Tool, string Cause, List<CallRepair> Repairs, HashSet<string> SellersWords, IReadOnlyList<SellerLesson> Known)
    {
        public string Subject => $"error {Cause}";
    }
}
