namespace Coreutil.FunctionalTests.Scripts;

/// <summary>build.sh runs the real linters on new scripts, in a tree without git (CONTRIBUTING.md).</summary>
public sealed class LintTests : IDisposable
{
    private const string FaultyShell = "#!/bin/sh\nrm $1\n";
    private const string FaultyJavaScript = "#!/usr/bin/env node\nconsole.log(nonesuch);\n";

    private readonly FakeRepository _repository = new(hasRealLinters: true);

    public void Dispose() => _repository.Dispose();

    [Theory]
    [InlineData("check", "new.sh", "# shellcheck shell=sh\nrm $1\n", "SC2086")]
    [InlineData("test", "some tools/new", FaultyShell, "SC2086")]
    [InlineData("check", "src/Page/new.js", "console.log(nonesuch);\n", "no-undef")]
    [InlineData("check", ".ci/new", FaultyJavaScript, "no-undef")]
    [InlineData("check", "tests/new.py", "print(nonesuch)\n", "F821")]
    [InlineData("check", "new", "#!/usr/bin/python3\ndef double(number):\n    return 2 * number\n", "no-untyped-def")]
    [Lengthy]
    public async Task A_faulty_new_script_fails(string verb, string file, string text, string rule)
    {
        _repository.Write(file, text);

        var outcome = await _repository.BuildAsync(verb);

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains(file, outcome.Output, StringComparison.Ordinal);
        Assert.Contains(rule, outcome.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_old_script_gets_no_lint_pass_even_after_a_move()
    {
        _repository.LeaveUnlinted("old.sh", "Api/page.js");
        _repository.Write("old.sh", FaultyShell);
        _repository.Write("Server/page.js", FaultyJavaScript);

        Assert.EndsWith("0 failed, 0 skipped\n", (await _repository.BuildAsync("check")).Of("check"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_new_script_with_the_name_of_an_old_one_is_linted()
    {
        _repository.Write("tools/build.sh", FaultyShell);

        var outcome = await _repository.BuildAsync("check");

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains("tools/build.sh", outcome.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_exemption_of_a_deleted_script_must_be_removed()
    {
        _repository.LeaveUnlinted("gone.sh");

        var outcome = await _repository.BuildAsync("check");

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains("names gone.sh, which does not exist", outcome.Error, StringComparison.Ordinal);
    }
}
