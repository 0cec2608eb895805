using System.Diagnostics;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.DockerAttach;

// Takes a command of Docker's client, and stays beside the container in its place. README.md has the rules.
return args switch
{
    [] => ExitCode.Success,
    [var client, ..] when !File.Exists(client) => BecomeClient(args),
    [_, "-H", _, "run", .. var arguments] when TryCreate(arguments) is { } id => Start(id, AttachedContainer.ExitCodeOfRun),
    [_, "-H", _, "start", "--attach", var name] => Start(name, _ => ExitCode.Failure),
    _ => BecomeClient(args),
};

// Only the client knows its flags. After a failure, "run" gives the message and the exit code, so this attempt prints nothing then.
string? TryCreate(string[] arguments)
{
    using var client = Process.Start(new ProcessStartInfo(args[0], [.. args[1..3], "create", .. arguments])
    {
        RedirectStandardOutput = true,
        RedirectStandardError = true,
    })!;

    // The output is little more than the ID, so its pipe cannot fill up.
    string warnings = client.StandardError.ReadToEnd();
    string id = client.StandardOutput.ReadToEnd().Trim().Split('\n')[^1];
    client.WaitForExit();
    if (client.ExitCode != 0)
    {
        return null;
    }

    StandardStreams.OpenError().Write(warnings);
    return id;
}

int Start(string name, Func<string, int> exitCodeOfRefusal)
{
    var container = new AttachedContainer(args[2]["unix://".Length..], name);
    return container.TryRun(exitCodeOfRefusal) ?? BecomeClient([.. args[..3], "start", "--attach", name]);
}

static int BecomeClient(string[] command)
{
    StandardStreams.OpenError().WriteLine($"docker-attach: {OwnProcess.Execute(command[0], command)}");
    return ExitCode.NotFound;
}
