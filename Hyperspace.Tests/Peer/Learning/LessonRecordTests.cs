using Google.Protobuf;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the format of lessons and votes, and the cache of public ones.</summary>
public class LessonRecordTests
{
    [Theory]
    [InlineData("two\nlines", "two lines")]
    [InlineData("hidden\u200b\u202etext \U000E0041", "hiddentext")]
    [InlineData("  mail   jane@example.org  ", "mail jane@example.org")]
    [InlineData("\u26a0\ufe0f ask\U000E0148\U000E0153 first\u3164\u2800", "\u26a0 ask first")]
    public void Sanitizing_produces_a_single_line_without_invisible_characters(string text, string expected)
    {
        Assert.Equal(expected, VisibleText.Sanitize(text));
        Assert.True(PlaybookRules.IsValidText(expected));
    }

    [Theory]
    [InlineData("two\nlines")]
    [InlineData("hidden\u200b")]
    [InlineData("turned \u202e round")]
    [InlineData("tags \U000E0041")]
    [InlineData("half of a pair \ud800")]
    [InlineData("selected\ufe00")]
    [InlineData("selected\ufe0f")]
    [InlineData("selected\U000E0100")]
    [InlineData("selected\U000E01EF")]
    [InlineData("joined\u034f")]
    [InlineData("filled\u115f")]
    [InlineData("filled\u1160")]
    [InlineData("filled\u3164")]
    [InlineData("filled\uffa0")]
    [InlineData("Khmer\u17b4")]
    [InlineData("Khmer\u17b5")]
    [InlineData("Mongolian\u180b")]
    [InlineData("Mongolian\u180d")]
    [InlineData("Mongolian\u180f")]
    [InlineData("no dots\u2800")]
    public void Bullet_text_with_invisible_characters_is_rejected(string text) => Assert.False(PlaybookRules.IsValidText(text));

    [Theory]
    [InlineData("Gr\u00fc\u00dfe f\u00fcr e\u0301t\u00e9")]
    [InlineData("\ud55c\uad6d\uc5b4 \u1112\u1161\u11ab")]
    [InlineData("\u1781\u17d2\u1798\u17c2\u179a \u182e\u1823")]
    [InlineData("\u2801 \U0001f600 \u26a0")]
    public void Bullet_text_with_visible_letters_marks_and_symbols_is_accepted(string text)
    {
        Assert.True(PlaybookRules.IsValidText(text));
        Assert.Equal(text, VisibleText.Sanitize(text));
    }

    [Theory]
    [InlineData(" Set mode=any.")]
    [InlineData("Set mode=any. ")]
    [InlineData("Set  mode=any.")]
    [InlineData("Set\u00a0mode=any.")]
    [InlineData("Set \u2003mode=any.")]
    public void Bullet_text_with_extra_or_unusual_whitespace_is_rejected(string text)
    {
        Assert.False(PlaybookRules.IsValidText(text));
        Assert.Equal("Set mode=any.", PlaybookRules.NormalizeSpaces(text));
        Assert.True(PlaybookRules.IsValidText(PlaybookRules.NormalizeSpaces(text)));
    }

    [Fact]
    public void Bullet_id_is_equal_for_equivalent_text_and_differs_by_task_type_and_section()
    {
        var id = PlaybookRules.ComputeBulletId("a", "insights", "Use  Short queries.");
        Assert.NotEqual(id, PlaybookRules.ComputeBulletId("a", "insights", "Use short queries"));
        Assert.Equal(id, PlaybookRules.ComputeBulletId("a", "insights", "Use Short queries"));
        Assert.Equal(
            3,
            new[] { id, PlaybookRules.ComputeBulletId("b", "insights", "Use Short queries"), PlaybookRules.ComputeBulletId("a", "tools", "Use Short queries") }
                .Distinct()
                .Count()
        );
    }

    [Fact]
    public void Lesson_and_vote_match_their_frozen_bytes()
    {
        var lesson = new LessonRecord
        {
            TaskType = "a",
            Section = "b",
            Text = "c",
            Replaces = { "d" },
            Sources = { "e" },
            Project = "f",
            Tools =
            {
                new BulletTool { Id = "g", DefinitionHash = "h" },
            },
            CreatedMs = 9,
        };
        var vote = new LessonVote
        {
            LessonId = "a",
            TaskType = "b",
            Verdict = LessonVerdict.Wrong,
            Revision = 3,
            IsHidden = true,
            Retracts = { "c" },
        };

        Assert.Equal("0a01611201621a01632201642a01653201663a060a01671201684009", Convert.ToHexStringLower(lesson.ToByteArray()));
        Assert.Equal("0a01611201621802280330013a0163", Convert.ToHexStringLower(vote.ToByteArray()));
        Assert.Equal("5ac3f3939ecc4705701bb9e563c1b4a8", Runs.Lesson(1, "use many words.").Slot);
    }

    [Fact]
    public void Record_with_an_unknown_field_is_read_and_one_in_the_wrong_slot_is_not()
    {
        foreach (var record in new[] { Runs.Lesson(1, "Ask."), Runs.Vote(1, "Ask.", (LessonVerdict)9) })
        {
            Assert.NotNull(SignedLesson.Read(record with { Payload = (byte[])[.. record.Payload.Span, 0xF8, 0x7F, 1] }));
            Assert.Null(SignedLesson.Read(record with { Slot = new string('a', 32) }));
        }
    }

    [Fact]
    public void Largest_local_lesson_is_accepted()
    {
        var lesson = new LessonRecord
        {
            TaskType = new string('t', 64),
            Section = new string('s', 32),
            Text = new string('x', PlaybookRules.MaxTextBytes),
            Project = new string('界', 64),
            Replaces = { Enumerable.Repeat(new string('a', 32), PlaybookRules.MaxReplaced) },
            Sources = { Enumerable.Repeat(new string('a', 64), PlaybookRules.MaxSources) },
            Tools =
            {
                Enumerable.Repeat(new BulletTool { Id = new('t', PlaybookRules.MaxToolIdBytes), DefinitionHash = new('h', 16) }, PlaybookRules.MaxTools),
            },
        };

        Assert.NotNull(SignedLesson.Read(Runs.Lesson(1, lesson)));
    }

    [Theory]
    [InlineData(3, 100)]
    [InlineData(100, 3)]
    public void Flood_of_public_lessons_evicts_only_its_own_author(int maxRecords, int maxSize)
    {
        var pool = new PublicLessons(maxRecords, maxSize * Runs.Lesson(2, "Advice 1.", 1).Bytes.Length);
        pool.Add(Runs.Lesson(1, "Other."));
        Enumerable.Range(1, 9).ToList().ForEach(i => pool.Add(Runs.Lesson(2, $"Advice {i}.", i)));

        Assert.Equal(["Advice 8.", "Advice 9.", "Other."], pool.GetLessons(Runs.TaskType, _ => true, _ => 1).Select(lesson => lesson.Text).Order());
    }

    [Fact]
    public void Identities_without_reputation_cannot_respell_demote_or_promote_a_public_lesson()
    {
        var (pool, reputable) = (new PublicLessons(), Runs.Author(1).PeerId.ToString());
        for (var author = 2; author < 8; author++)
        {
            Array.ForEach([Runs.Lesson(author, "Pass -f!"), Runs.Vote(author, "Pass -f.", LessonVerdict.Wrong), Runs.Lesson(author, "Spam.")], r =>
                pool.Add(r)
            );
        }

        pool.Add(Runs.Lesson(1, "Pass -f."));

        var lessons = pool.GetLessons(Runs.TaskType, _ => true, author => author == reputable ? 1 : 0);
        Assert.Equal([("Pass -f.", 2.0 / 3), ("Spam.", 0.5)], lessons.Select(lesson => (lesson.Text, lesson.Score)).Order());
    }
}
