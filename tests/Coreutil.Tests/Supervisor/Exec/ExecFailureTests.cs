using Coreutil.Supervisor.Exec;

namespace Coreutil.Tests.Supervisor.Exec;

/// <summary>The errors of execve(2) and their causes.</summary>
public sealed class ExecFailureTests : IDisposable
{
    private const int NoEntry = 2;
    private const int NoFormat = 8;
    private const int NoAccess = 13;
    private const int TooLong = 7;

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(null, NoEntry, "no such file")]
    [InlineData("#! /usr/bin/pyhton3 -u\nprint()\n", NoEntry, "its interpreter /usr/bin/pyhton3 does not exist")]
    [InlineData("\u007fELF", NoEntry, "this host has no loader for it")]
    [InlineData("echo\n", NoFormat, "it is no program, and no script that begins with #!")]
    [InlineData("#!/bin/sh\n", NoAccess, "the file is not executable")]
    [InlineData("#!/bin/sh\n", TooLong, "Argument list too long")]
    public void The_cause_is_named(string? content, int error, string cause)
    {
        string path = Path.Combine(_directory, "program");
        if (content is not null)
        {
            File.WriteAllText(path, content);
        }

        Assert.Equal($"cannot execute {path}: {cause}", ExecFailure.Explain(path, error));
    }
}
