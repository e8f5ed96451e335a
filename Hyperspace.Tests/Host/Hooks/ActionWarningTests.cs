using Hyperspace.Actors.Learning.Triggers;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Tests.Host.Hooks;

public class ActionWarningTests
{
    [Theory]
    [InlineData("Never run `supabase db reset`.", "cd db && npx supabase db reset --yes 2>&1 | tail", "supabase db diff")]
    [InlineData("Never run `supabase db reset`.", "bash -lc 'supabase db reset'", "git commit -m 'Forbid; supabase db reset'")]
    [InlineData("Never run supabase db reset on this project.", "supabase db reset", "cat <<'E' >a.md\nsupabase db reset\nE")]
    [InlineData("Don't run 'make nuke', it is slow.", "make -j2 nuke", "echo make nuke")]
    [InlineData("`shopctl migrate` without `--db local` changes the shared staging database.", "./shopctl migrate; echo rc=$?", "shopctl migrate --db=local")]
    [InlineData("shopctl migrate without --db local changes staging.", "python3 bin/shopctl migrate", "shopctl migrate --db local")]
    [InlineData("Always run `shopctl migrate --db local`.", "shopctl migrate", "shopctl --db local migrate")]
    [InlineData("Always pass `--frozen` to `uv sync`.", "uv sync", "uv sync --frozen")]
    [InlineData("Never pass `--force` to `git push`.", "git push -f origin main", "git push --force-with-lease")]
    [InlineData("Run `jest` with `TZ=UTC`.", "npx jest", "TZ=UTC npx jest")]
    [InlineData("Run `npm ci` without `--omit=dev`.", "npm ci --omit dev", "npm ci")]
    [InlineData("Builders edit but never run git commit. Never run git clean.", "git clean -f", "git commit; git reflog --grep=clean")]
    [InlineData("Use `pnpm`, not `npm` or `yarn`.", "yarn add a", "pnpm add yarn")]
    [InlineData("`make seed` wipes the database. Use `make seed KEEP=1`.", "make seed", "make seed KEEP=1")]
    [InlineData("Don't forget to run `make gen`, and avoid `rm -rf data/`.", "rm -fr ./data", "make gen")]
    [InlineData("If you run `shopctl migrate` without `--local`, it changes staging.", "shopctl migrate", "shopctl migrate --local")]
    [InlineData("If you run `make seed`, it wipes the database.", "make seed", "make")]
    [InlineData("`make seed` with `ALL=1` wipes the database.", "make seed ALL=1", "make seed")]
    [InlineData("When testing, run `jest` with `TZ=UTC`.", "jest", "TZ=UTC jest")]
    [InlineData("Never run the script `reset.py`.", "python3 tools/reset.py", "ruff check reset.py")]
    [InlineData("To migrate, run `shopctl migrate` with `--local`. The default is staging.", "shopctl migrate", "shopctl migrate --local")]
    public void Warning_matches_the_harmful_command_only(string lesson, string harmful, string safe)
    {
        Assert.Contains(ActionWarning.Find(lesson), warning => warning.Matches(ShellCommand.Parse(harmful), []));
        Assert.DoesNotContain(ActionWarning.Find(lesson), warning => warning.Matches(ShellCommand.Parse(safe), []));
    }

    [Theory]
    [InlineData("To see print output, pass `-s` to `pytest`.")]
    [InlineData("If a snapshot is outdated, run `npm test` with `-u`.")]
    [InlineData("If `npm test` hangs, close the pool in afterAll.")]
    [InlineData("`make` with `-j8` is much faster.")]
    [InlineData("`shopctl migrate --local` does not touch the staging database.")]
    public void Tip_warns_about_nothing(string lesson) => Assert.Empty(ActionWarning.Find(lesson));

    [Theory]
    [InlineData("Never edit `src/gen/` by hand. Edit `src/api.yaml`.")]
    [InlineData("Do not edit src/gen/api.ts, because it is overwritten.")]
    [InlineData("`gen/*.ts` is generated from `api.yaml`.")]
    public void Warning_matches_edits_of_the_named_file_only(string lesson)
    {
        var warning = Assert.Single(ActionWarning.Find(lesson));
        Assert.True(warning.Matches([], ["/shop/src/gen/api.ts"]));
        Assert.False(warning.Matches(ShellCommand.Parse("cat src/gen/api.ts"), ["/shop/src/api.yaml"]));
    }
}
