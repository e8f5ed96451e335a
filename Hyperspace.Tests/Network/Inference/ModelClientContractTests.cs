using System.Net.Http.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Inference;

/// <summary>Runs every user of the peer's model client against each row of <see cref="ContractProvider"/>.</summary>
public static class ModelClientContractTests
{
    /// <summary>Sells the provider's model to a circle, or to nobody, and returns a peer that plans and reflects with it.</summary>
    internal static async Task<TestPeer> StartWithMeshModelAsync(TestNetwork network, ContractProvider provider, bool isOwn = true, bool reflects = true)
    {
        var model = new MeshModel("m");
        var user = await network.StartAsync("user", options =>
            options with
            {
                Learning = options.Learning with { Planner = model, ReflectionModel = reflects ? model : null },
            }
        );
        var seller = isOwn ? user : await network.StartAsync("member");
        await network.CreateCircleAsync([.. new[] { user, seller }.Distinct()]);
        var url = new Uri((await network.StartSiteAsync(provider.Map)).Urls.First() + "/v1/");
        var price = new ModelPrice(1_000, 1_000, 1_000);
        var sold = new SoldModel(new("m", price, ModelFeatures.Chat, 0), new(url, BackendKind.OpenAiCompatible, ContractProvider.Key), 64);
        await seller.AskModelsAsync(new AddModels(new(url, [], price, new(Audience.Public)), [sold]));
        await network.PollAsync(() => user.Get<IInference>().ListAsync(ProjectScope.Unrestricted, default), models => models.Count == 1);
        return user;
    }

    internal static async Task<PlaybookProgress> GetProgressAsync(TestPeer peer) => (await peer.CallAsync(new PlaybookList(TaskType))).Playbooks[0].Progress;

    internal static Task AwaitLessonsAsync(TestPeer peer, int count, TimeSpan? timeout = null) =>
        peer.Network.PollAsync(() => peer.CallAsync(new LessonsList(Status: "active")), page => page.Total == count, timeout);

    private static async Task<string> AwaitFaultAsync(TestPeer peer) =>
        (await peer.Network.PollAsync(() => GetProgressAsync(peer), progress => progress.Summary.Contains("next attempt"), TimeSpan.FromMinutes(3))).Summary;

    private static async Task PlanAsync(TestPeer peer)
    {
        await using var worker = await TaskAgent.ServeAsync(peer, "shout", (_, task) => Task.FromResult(task["task"]?.DeepClone()));
        Assert.Equal("shout", (string?)(await peer.CallAsync("recursive.plan", new { task = "hello" }))["steps"]![0]!["taskType"]);
    }

    private static async Task<string> FailToPlanAsync(TestPeer peer) =>
        (await Assert.ThrowsAsync<CommandException>(() => peer.CallAsync("recursive.plan", new { task = "hello" }))).Message;

    /// <summary>The planner, reflections with their audits, and practice, with a model at a URL.</summary>
    [ThoroughClass]
    public sealed class AtUrl : RealTimeTest
    {
        private static readonly PracticeTask Case = new("Question 1 about cards.", "{}", "general");

        [Theory]
        [MemberData(nameof(ContractProvider.QuirkRows), MemberType = typeof(ContractProvider))]
        [Nightly]
        public async Task Quirk_changes_no_result(string quirk)
        {
            var provider = new ContractProvider(TimeProvider.System, quirk);
            var (peer, url) = await StartAsync(provider);
            using var model = await PracticeModel.SelectAsync(url, name: null, ContractProvider.Key, HangGuard.Timeout, default);

            await provider.Desk.WorkAsync(peer, 1, topic: "fees");
            await PlanAsync(peer);
            Assert.True((await new PracticeSolver("", model, null).SolveAsync(Case, "", default)).Passed);
            await AwaitLessonsAsync(peer, 1);
        }

        [Theory]
        [MemberData(nameof(ContractProvider.FaultRows), MemberType = typeof(ContractProvider))]
        [Nightly]
        public async Task Fault_is_explained_and_never_scored(string fault)
        {
            var provider = new ContractProvider(TimeProvider.System, fault);
            var (peer, url) = await StartAsync(provider);
            using var model = await PracticeModel.SelectAsync(url, "m", ContractProvider.Key, HangGuard.Timeout, default);

            try
            {
                provider.AssertExplains((await model.CompleteAsync("", Case.Text, maxTokens: null, default)).Fault!.Describe());
                Assert.Single(provider.Requests);
                Assert.Null((await new PracticeSolver("", model, null).SolveAsync(Case, "", default)).Passed);
            }
            catch (CommandException stopped)
            {
                provider.AssertExplains(stopped.Message);
                Assert.Single(provider.Requests);
            }

            await provider.Desk.WorkAsync(peer, 1, topic: "fees");
            provider.AssertExplains(await FailToPlanAsync(peer));
            provider.AssertExplains(await AwaitFaultAsync(peer));
        }

        [Theory]
        [MemberData(nameof(ContractProvider.QuirkRows), MemberType = typeof(ContractProvider))]
        [Nightly]
        public async Task Quirk_changes_no_row_of_a_table(string quirk)
        {
            var site = await Network.StartSiteAsync(new ContractProvider(TimeProvider.System, quirk).Map);
            var peer = await Network.StartAsync("user");
            var session = await peer.CallAsync(new StateBegin(1m));
            var serve = new RecursiveServeModel(session.Id, new(Url: site.Urls.First(), Key: ContractProvider.Key, PriceIn: 1));
            await using var served = peer.Api.SubscribeAsync(serve, [], default).GetAsyncEnumerator();
            await served.MoveNextAsync();

            var task = await peer.CallAsync(new RecursiveRun(Case.Text, TaskType, SessionId: session.Id, Worker: ((ServedModel)served.Current).ToolId));

            Assert.Equal(Case.Expected, task.Error ?? $"{task.Output}");
        }

        [Theory]
        [InlineData(400)]
        [InlineData(403)]
        public async Task Refusal_in_unknown_words_stops_practice_only_if_a_harmless_prompt_is_refused_too(int status)
        {
            var refusal = ContractProvider.Error(status, "Nein.");
            var provider = new ContractProvider(TimeProvider.System) { Override = request => request.Prompt == Case.Text ? refusal : null };
            var url = new Uri((await Network.StartSiteAsync(provider.Map)).Urls.First());
            using var model = await PracticeModel.SelectAsync(url, "m", key: null, HangGuard.Timeout, default);
            var solver = new PracticeSolver("", model, null);

            Assert.Null((await solver.SolveAsync(Case, "", default)).Passed);
            provider.Override = _ => refusal;
            Assert.Contains("Nein", (await Assert.ThrowsAsync<CommandException>(() => solver.SolveAsync(Case, "", default))).Message);
        }

        private async Task<(TestPeer Peer, Uri Url)> StartAsync(ContractProvider provider)
        {
            var url = new Uri((await Network.StartSiteAsync(provider.Map)).Urls.First() + "/v1");
            var model = new ModelEndpoint(ModelWire.OpenAI, url, "m", ContractProvider.Key);
            var peer = await Network.StartAsync("user", options =>
                options with
                {
                    Learning = options.Learning with { Planner = model, ReflectionModel = model },
                }
            );
            return (peer, url);
        }
    }

    /// <summary>The planner and reflections with a mesh model, and the gateway's reflections.</summary>
    [ThoroughClass]
    public sealed class OnMesh : VirtualTimeTest
    {
        [Theory]
        [MemberData(nameof(ContractProvider.QuirkRows), MemberType = typeof(ContractProvider))]
        [Nightly]
        public async Task Quirk_of_a_members_model_changes_no_result(string quirk)
        {
            var provider = new ContractProvider(Network.Time, quirk);
            var peer = await StartWithMeshModelAsync(Network, provider, isOwn: false);

            await PlanAsync(peer);
            await provider.Desk.WorkAsync(peer, 1, topic: "fees");
            await AwaitLessonsAsync(peer, 1);
        }

        [Theory]
        [MemberData(nameof(ContractProvider.FaultRows), MemberType = typeof(ContractProvider))]
        [Nightly]
        public async Task Fault_of_an_own_model_is_explained(string fault)
        {
            var provider = new ContractProvider(Network.Time, fault);
            var peer = await StartWithMeshModelAsync(Network, provider);

            provider.AssertExplains(await FailToPlanAsync(peer));
            await provider.Desk.WorkAsync(peer, 1, topic: "fees");
            provider.AssertExplains(await AwaitFaultAsync(peer));
        }

        [Theory]
        [MemberData(nameof(ContractProvider.QuirkRows), MemberType = typeof(ContractProvider))]
        [Nightly]
        public async Task Quirk_changes_no_reflection_of_the_gateway(string quirk) =>
            await AwaitLessonsAsync(await CorrectAtGatewayAsync(new(Network.Time, quirk)), 1, TimeSpan.FromMinutes(2));

        [Theory]
        [MemberData(nameof(ContractProvider.FaultRows), MemberType = typeof(ContractProvider))]
        [Nightly]
        public async Task Fault_of_the_gateways_reflection_is_explained(string fault)
        {
            var provider = new ContractProvider(Network.Time, fault);
            provider.AssertExplains(await AwaitFaultAsync(await CorrectAtGatewayAsync(provider)));
        }

        private async Task<TestPeer> CorrectAtGatewayAsync(ContractProvider provider)
        {
            var peer = await StartWithMeshModelAsync(Network, provider, reflects: false);
            var quirk = provider.Override;
            provider.Override = request => request.Answer == "general" ? null : quirk(request);
            using var http = peer.CreateHttpClient();
            var token = await peer.CallAsPersonAsync(new TokenCreate("shop", "models", Limit: 0.1m, TaskTypes: [TaskType]));
            http.DefaultRequestHeaders.Authorization = new("Bearer", token.Secret);
            http.DefaultRequestHeaders.Add("Hyperspace-Lessons", "true");
            var messages = new[] { new { role = "user", content = "Question 1 about fees." } };
            using var response = await Network.RunAsync(
                http.PostAsJsonAsync(
                    "v1/chat/completions",
                    new
                    {
                        model = "m",
                        messages,
                        reasoning_effort = "low",
                    }
                )
            );
            await peer.CallAsync(new LearningFeedback(response.Headers.GetValues("Hyperspace-Run").Single(), ToJson(false), "Use billing.", "reviewer"));
            return peer;
        }
    }
}
