using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Benchmarks.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Search;

/// <summary>Tests the search of whole peers, with the shipped model and without a model.</summary>
[ThoroughClass]
public sealed class OneSearchTests : RealTimeTest
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Nightly]
    public async Task Every_kind_ranks_the_same_text_first(bool hasModel)
    {
        List<(string Text, string Query)> cases =
        [
            ("Lists café résumés", "cafe resumes"),
            ("Handles translation of documentation", "translate documents"),
            ("Calls getInvoiceTotal", "invoice total"),
            ("查询城市的天气预报", "天气预报"),
            ("Sends a chat message", "messages"),
            ("Buys cheap airline tickets", hasModel ? "book an inexpensive flight" : "ticket"),
        ];
        var peer = await StartAsync(hasModel);
        foreach (var (i, (text, _)) in cases.Index())
        {
            await peer.CallAsync(new LessonsAdd(text));
            await peer.CallAsync(new MemoryStore(Json(text), $"session{i}"));
            await peer.CallAsync(new MatrixRegister("agent", $"n{i}", text));
            await peer.CallAsync(new SelfImprovingRecordTrajectory("general", [new RunStep("step")], 1, Json(text)));
        }

        foreach (var (text, query) in cases)
        {
            await EmbedAsync(peer, hasModel);
            foreach (var kind in (string[])["lesson", "note", "run"])
            {
                Assert.Equal(text, (await peer.CallAsync(new LearningRecall(query, Kinds: [kind]))).FirstOrDefault()?.Text);
            }

            await Eventually.PollAsync(() => peer.CallAsync(new MatrixSearch(query)), hits => hits.FirstOrDefault()?.Description == text);
            Assert.Equal(text, (await peer.CallAsync(new MemoryRecall(query)))[0].Content);
            Assert.Equal(text, (await peer.CallAsync(new RunsList("general", Input: Json(query))))[0].Input?.ToString());
            Assert.Equal(text, (await peer.CallAsync(new LearningContext("general", Json(query), Limit: 1))).Bullets[0].Text);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Nightly]
    public async Task Hooks_get_only_lessons_that_apply_and_recall_also_gets_weak_matches(bool hasModel)
    {
        (string Lesson, string Mode, string Related, string Unrelated)[] cases =
        [
            (
                "\"fatal error: zlib.h: No such file or directory\": install zlib1g-dev.",
                RecallModes.Failure,
                "a.c:1:10: fatal error: zlib.h: No such file or directory",
                "ls: cannot access 'build': No such file or directory"
            ),
            ("Hot reload does not work inside Docker on Windows; enable polling.", RecallModes.Prompt, "set up hot reload in Docker", "that did not work"),
            (
                "The Quillfeather API refuses more than 40 ids in one batch with HTTP 413.",
                RecallModes.Recall,
                "upload 500 records to Quillfeather",
                "plant tulips"
            ),
            ("Перед запуском тестов выполните миграции базы данных.", RecallModes.Prompt, "добавь миграции базы данных", "Поменяй цвет кнопки на странице"),
            (
                "Vor dem Deployment muss der Zwischenspeicher geleert werden.",
                RecallModes.Prompt,
                "Zwischenspeicher und Deployment prüfen",
                "Mach die Seite bitte blau"
            ),
        ];
        var peer = await StartAsync(hasModel);
        foreach (var (lesson, mode, related, unrelated) in cases)
        {
            await peer.CallAsync(new LessonsAdd(lesson));
            await EmbedAsync(peer, hasModel);

            Assert.Equal([lesson], (await peer.CallAsync(new LearningRecall(related, Mode: mode))).Select(item => item.Text));
            Assert.Empty(await peer.CallAsync(new LearningRecall(unrelated, Mode: mode)));
        }
    }

    [Fact]
    public async Task Phrases_reach_members_without_credentials_and_survive_a_correction()
    {
        var peers = await Network.StartCircleAsync(2);
        var token = "ghp_" + "a1B2c3D4e5F6g7H8i9J0k1L2m3N4o5P6q7R8";
        var added = await peers[0]
            .CallAsync(new LessonsAdd("Set proxy_buffering on.", AppliesWhen: ["streaming\nresponses", " ", $"{new string('x', 240)} {token}"]));
        var corrected = await peers[0].CallAsync(new LessonsAdd("Set proxy_buffering off.", Replaces: added.Id));

        var found = await Eventually.PollAsync(
            () => peers[1].CallAsync(new LearningRecall("stream the response", Mode: RecallModes.Prompt)),
            items => items is [var only] && only.Id == corrected.Id
        );

        Assert.Equal(2, found[0].Lesson!.AppliesWhen!.Count);
        Assert.DoesNotContain("a1B2", found[0].Lesson!.AppliesWhen![1], StringComparison.Ordinal);
    }

    [Fact]
    public void Token_estimate_is_close_to_the_real_count()
    {
        var lessons = LessonData.Lessons.Take(100).ToList();
        string[] texts =
        [
            string.Join('\n', lessons.Select(lesson => lesson.Text)),
            JsonSerializer.Serialize(lessons),
            string.Join(' ', LessonData.GetQueries(LessonData.Development).Select(q => q.Query)),
        ];

        Assert.All(texts, text => Assert.InRange((double)TokenCounter.Count(text) / RealTokens.Count(text), 0.85, 1.2));
    }

    private static JsonElement Json(string text) => JsonSerializer.SerializeToElement(text);

    private static async Task EmbedAsync(TestPeer peer, bool hasModel)
    {
        await peer.CallAsync(new LessonsList());
        await (hasModel ? peer.Get<VectorStore>().EmbedPendingAsync() : Task.CompletedTask);
    }

    private Task<TestPeer> StartAsync(bool hasModel) => Network.StartAsync("ada", options => options with { LocalTools = null, Learning = new()
                {
                    Embedder = hasModel ? OnnxModel.Default : null,
                } });
}
