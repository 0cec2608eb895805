using System.CommandLine;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Membership;

/// <summary>Lets another member drain and remove this machine, and prints what that member reports.</summary>
internal static class LeaveCommand
{
    public static Command Create(AppletContext context, string applet, Func<ParseResult, ClusterPlace> findPlace)
    {
        var (force, yes) = (RemoveCommand.CreateForce(), RemoveCommand.CreateYes());
        var command = new Command("leave", "drain this machine, remove it, and revoke its machine key") { force, yes };
        command.SetAction((parsed, cancel) => ClusterCommand.TryAsync(context, applet, () => RunAsync(parsed, cancel), cancel));
        return command;

        async Task RunAsync(ParseResult parsed, CancellationToken cancel)
        {
            var place = findPlace(parsed);
            if (place.Files.Stage == Stage.Left)
            {
                context.Out.WriteLine("This machine has left its cluster already.");
                return;
            }

            if (context.IsInputTerminal && !parsed.GetValue(yes))
            {
                await RemoveCommand.ConfirmAsync(context, "this machine", cancel);
            }

            await LeaveAsync(context, place, parsed.GetValue(force), cancel);
            place.Files.Leave();
        }
    }

    private static async Task LeaveAsync(AppletContext context, ClusterPlace place, bool isForced, CancellationToken cancel)
    {
        string advice = $"run this command again, or 'coreutil {place.Applet} remove {place.Files.Roster?.Own.Id}' on a member";
        using var members = new MemberCalls(place.Files);
        if (members.Members.Length == 0)
        {
            throw new JoinException("this machine knows no other member, and the last one cannot leave: invite another one first");
        }

        try
        {
            using var reply = await members.LeaveAsync(isForced, cancel);
            if (!await LeaveService.PrintAsync(await reply.Content.ReadAsStreamAsync(cancel), context, cancel))
            {
                throw new JoinException($"the removal is not complete: {advice}");
            }
        }
        catch (Exception failure) when (failure is JoinException { MayPass: true } or IOException)
        {
            throw new JoinException($"no member has confirmed the removal ({failure.Message}): {advice}", failure);
        }
    }
}
