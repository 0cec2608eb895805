using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Records that a job has done its work, so that deployments go on without another run. It is an addition of coreutil.</summary>
internal static class MarkDoneCommand
{
    public static Command Create(FleetctlSession session)
    {
        var jobs = new Argument<string[]>("UNIT") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("mark-done", "Mark a failed or interrupted job as done, without running it again") { jobs };
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), message => $"Error marking job: {message}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            if (parsed.GetRequiredValue(jobs) is not [var word])
            {
                session.Context.Error.WriteLine("One job must be provided");
                return ExitCode.Usage;
            }

            string name = UnitName.Mangle(await app.ResolveOneAsync(api, parsed, word, cancel));
            await api.Operations.MarkDoneAsync(name, cancel);
            session.Context.Out.WriteLine($"{name} counts as done, and does not run again with this file.");
            return ExitCode.Success;
        }
    }
}
