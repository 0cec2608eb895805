using System.CommandLine;
using Coreutil.Applets.Fleetctl.Loading;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Unitctl.Commands;

/// <summary>Checks unit files without unitd, so that errors are found before a unit runs.</summary>
internal static class VerifyCommand
{
    public static Command Create(UnitctlSession session)
    {
        var files = new Argument<string[]>("FILE") { Arity = ArgumentArity.OneOrMore };
        var command = new Command("verify", "Check unit files, and print each problem with its line and its consequence") { files };
        command.SetAction((parsed, cancel) => session.TryAsync(async () =>
        {
            var verifier = new UnitVerifier(HostFacts.Specifiers());
            bool isClean = true;
            foreach (string file in parsed.GetRequiredValue(files))
            {
                try
                {
                    var read = TypedUnitFile.Read(file);
                    if (read.Warning is { } warning)
                    {
                        isClean &= !read.IsDamaged;
                        await session.Context.Out.WriteLineAsync(warning.AsMemory(), cancel);
                    }

                    string text = read.WithOwnLineEnds;
                    var (name, path) = (Path.GetFileName(file), Path.GetFullPath(file));
                    foreach (var problem in UnitFileProblems.Find(verifier, name, path, text))
                    {
                        isClean &= problem.IsAdvice;
                        await session.Context.Out.WriteLineAsync($"{file}:{problem}".AsMemory(), cancel);
                    }

                    if (verifier.IgnoredBy(name, path, text) is { IsEmpty: false } ignored)
                    {
                        await session.Context.Out.WriteLineAsync($"{file}: unitd does not carry out {string.Join(", ", ignored.Select(setting => $"{setting}="))}".AsMemory(), cancel);
                    }
                }
                catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
                {
                    isClean = false;
                    await session.Context.Error.WriteLineAsync($"unitctl: {unreadable.Reason()}".AsMemory(), cancel);
                }
            }

            return isClean ? ExitCode.Success : ExitCode.Failure;
        }));
        return command;
    }
}
