using System.Collections.Concurrent;

namespace Coreutil.Tests.Shared.Users;

/// <summary>Checks that no command for production fails because of the preview.</summary>
internal sealed class GuestCheck
{
    /// <summary>The files of production whose deployment has begun.</summary>
    private readonly ConcurrentQueue<string> _deployed = [];

    /// <summary>Returns a fault if a command for production fails, and names the preview as the reason.</summary>
    public string? Judge(Order order, int exit, string output, Sight sight)
    {
        if (order.App == PreviewUser.App)
        {
            return null;
        }

        bool hasPrintedPlan = output.Has("\tCHANGE\t");
        if (hasPrintedPlan)
        {
            Array.ForEach(order.Files, file => _deployed.Enqueue(file.Content));
        }

        string? reason = output.Split('\n').LastOrDefault(line => line.StartsWith("Error", StringComparison.Ordinal));
        bool failsForPreview = exit == 1 && reason is not null && reason.Has(PreviewUser.App);
        return failsForPreview && IsProtected(order, sight) ? $"guest: '{order}' fails: {reason}" : null;
    }

    /// <summary>The commands of fleet 1.0 are not protected. They are a lower level, at which each unit is an equal.</summary>
    private bool IsProtected(Order order, Sight sight) => order.Verb switch
    {
        "secret set" or "secret deploy" => order.Secret.Name is not { } secret || IsOfProduction(secret, sight),
        "deploy" or "rollback" => order.Arguments.Has("--app"),
        "drain" => true,
        _ => false,
    };

    /// <summary>A secret that production has never had is the preview's own, so its change must tell whether the preview got it.</summary>
    private bool IsOfProduction(string secret, Sight sight) =>
        sight.Units.Select(unit => unit.Text).Concat(_deployed).Any(text => text.Has($"={secret}\n"));
}
