using System.Text;
using System.Threading.Channels;
using Coreutil.Cluster.Access;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet;
using Coreutil.Fleet.Hosts;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Applets.Membership;

/// <summary>
/// Runs <c>remove</c> in a member's daemon for a machine that leaves. Each line of the answer begins with a letter for its kind. The
/// removal goes on without the caller, whose host may be shutting down.
/// </summary>
internal sealed class LeaveService(AppletContext daemon, ClusterPlace place, CancellationToken stopping)
{
    private const char Output = 'o';
    private const char Error = 'e';
    private const string Done = "done";

    private readonly Turns _turns = new();

    /// <summary>Lets a member's fleetd answer all that machines ask for themselves.</summary>
    public static void Offer(FleetDaemon fleet, AppletContext context, ClusterPlace place, CancellationToken stopping)
    {
        if (fleet.Roster is { Own.IsWorker: false })
        {
            var leaving = new LeaveService(context, place, stopping);
            fleet.AnswerMachine = new MachineRequests(place, leaving.AnswerAsync, context.Time).AnswerAsync;
        }
    }

    /// <summary>Prints an answer. Returns true if the removal is complete.</summary>
    public static async Task<bool> PrintAsync(Stream answer, AppletContext context, CancellationToken cancel)
    {
        using var reader = new StreamReader(answer);
        string? line;
        while ((line = await reader.ReadLineAsync(cancel)) is [Output or Error, ..])
        {
            (line[0] == Output ? context.Out : context.Error).WriteLine(line[1..]);
        }

        return line == Done;
    }

    private async Task AnswerAsync(Host machine, bool isForced, HttpResponse response)
    {
        var lines = Channel.CreateUnbounded<string>();
        await response.Body.FlushAsync(stopping);
        var removal = RemoveAsync(machine, isForced, lines.Writer);
        await foreach (string line in lines.Reader.ReadAllAsync(stopping))
        {
            await response.WriteAsync($"{line}\n", CancellationToken.None);
        }

        await removal;
    }

    private async Task RemoveAsync(Host machine, bool isForced, ChannelWriter<string> lines)
    {
        try
        {
            // A repeated request waits for the first one, because the gate takes both for the same command.
            using var turn = await _turns.TakeAsync(stopping);
            using var output = new LineSender(Output, lines);
            using var error = new LineSender(Error, lines);
            var context = daemon with { Out = output, Error = error, OutTerminal = null, ErrorTerminal = null, Progress = null };
            var command = new RemoveCommand(context, place, isForced, stopping);
            int code = await ClusterCommand.TryAsync(
                context, place.Applet, () => command.RemoveAsync(machine.Id, drains: true, asks: false), stopping);
            lines.TryWrite(code == ExitCode.Success ? Done : "failed");
        }
        finally
        {
            lines.Complete();
        }
    }

    private sealed class LineSender(char kind, ChannelWriter<string> lines) : TextWriter
    {
        private readonly StringBuilder _line = new();

        public override Encoding Encoding => Encoding.UTF8;

        public override void Write(char value)
        {
            if (value != '\n')
            {
                _line.Append(value);
                return;
            }

            lines.TryWrite($"{kind}{_line}");
            _line.Clear();
        }
    }
}
