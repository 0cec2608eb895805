using System.Diagnostics;
using Coreutil.Core.CommandLine;

namespace Coreutil.Tests;

// The real shells run the scripts.
public sealed class CompletionTests : IDisposable
{
    // bash and zsh complete only on a terminal, which zsh's module zpty provides. The keys are Tab, and Ctrl-A for an echo before the completed line.
    private const string Typist =
        """
        zmodload zsh/zpty
        zpty shell "TERM=xterm HISTFILE= PS1=start: $1"
        zpty -r shell seen '*start:*'
        zpty -w shell "$2; PS1=rea''dy:"
        zpty -r shell seen '*ready:*'
        zpty -w shell "$3"$'\t\C-aecho >line \C-e; PS1=do""ne:'
        zpty -r shell seen '*done:*'
        zpty -d shell
        print -r -- ${${=$(<line)}[-1]}
        """;

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-completion-").FullName;

    public static MatrixTheoryData<string, string> Lines => new(
        CompletionScript.Shells,
        [
            "coreutil fleetc|fleetctl",
            "coreutil etcdctl member mo|move-leader", // the upstream help hides it
            "coreutil completion zsh unitc|unitctl",
            "etcdctl --username user ro|role", // the value of an option is no command
            "etcdctl -o j|json",
            "etcdctl --output=j|--output=json",
            "etcdctl --ca-file we|web.service",
            "fleetctl start --tun|--tunnel", // a global option
            "fleetctl start we|web.service",
            "fleetctl ver|version", // verify has no effect
            "fleetctl why --app shop pro|proxy@1.service",
            "fleetctl why proxy@1|proxy@1.service",
            "fleetctl why --app=pro|--app=proxy@1.service",
            "confd -onet|--onetime",
            "coreos-cloudinit --from-f|--from-file",
        ]);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [MemberData(nameof(Lines))]
    [SystemTest]
    public async Task The_shell_completes_the_last_word(string shell, string example)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/zsh") && File.Exists("/usr/bin/fish"), "zsh or fish is not installed");
        string line = example.Split('|')[0];
        string program = line.Split(' ')[0];
        await File.WriteAllTextAsync(Path.Combine(_directory, $"_{program}"), (await ProgramRun.OfAsync($"completion {shell} {program}")).Output);
        await File.WriteAllTextAsync(Path.Combine(_directory, "web.service"), "");
        await File.WriteAllTextAsync($"{_directory}/fleetctl", "#!/bin/sh\ncase $3 in 'fleetctl why '*pro*) echo proxy@1.service; esac");
        File.SetUnixFileMode($"{_directory}/fleetctl", UnixFileMode.UserRead | UnixFileMode.UserExecute);

        string completed = await (shell switch
        {
            "bash" => RunAsync("zsh", "-fc", Typist, "-", "bash --norc", $". ./_{program}", line),
            "zsh" => RunAsync("zsh", "-fc", Typist, "-", "zsh -f", "bindkey -e; fpath=($PWD $fpath); autoload compinit; compinit -u -D", line),
            _ => RunAsync("fish", "--no-config", "-c", $"source _{program}; complete -C '{line}' | cut -f1"),
        });

        Assert.Equal(example.Split('|')[1], completed.Trim());
    }

    [Theory]
    [InlineData("completion zsh", "completion zsh coreutil")]
    [InlineData("etcdctl completion fish", "completion fish etcdctl")]
    public async Task The_short_forms_print_the_same_script(string arguments, string longForm) =>
        Assert.Equal(new(0, (await ProgramRun.OfAsync(longForm)).Output, ""), await ProgramRun.OfAsync(arguments));

    [Theory]
    [InlineData("completion", 2)]
    [InlineData("completion tcsh", 2)]
    [InlineData("completion bash nope", 127)]
    public async Task An_unknown_shell_or_program_has_no_script(string arguments, int code)
    {
        var run = await ProgramRun.OfAsync(arguments);

        Assert.Equal((code, ""), (run.Code, run.Output));
    }

    private async Task<string> RunAsync(params string[] command)
    {
        using var process = Process.Start(new ProcessStartInfo("timeout", ["60", .. command])
        {
            RedirectStandardOutput = true,
            WorkingDirectory = _directory,
            Environment = { ["HOME"] = _directory, ["PATH"] = $"/usr/bin:{_directory}" },
        })!;
        return await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
    }
}
