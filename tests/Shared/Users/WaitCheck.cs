using System.Text.RegularExpressions;

namespace Coreutil.Tests.Shared.Users;

/// <summary>Nobody waits for an unrelated application, and some commands wait for nobody.</summary>
internal static partial class WaitCheck
{
    public static bool HasWaited(string output) => Resource().IsMatch(output);

    /// <summary>Judges each wait of the command by itself, so that a needed one does not excuse another.</summary>
    public static string? Judge(Order order, string output, Order other) =>
        output.Split("Waiting ").Select(wait => JudgeOne(order, wait, other)).FirstOrDefault(fault => fault is not null);

    private static string? JudgeOne(Order order, string output, Order other)
    {
        if (Resource().Match(output) is not { Success: true, Groups: [_, { Value: var resource }] })
        {
            return null;
        }

        if (order.Verb is "stop" or "unload" or "destroy" or "undrain" or "data abort" || order.Arguments.Has("--abort"))
        {
            return $"wait: '{order}' must never wait";
        }

        // The blocker may also be a third thing: a scheduled backup, or the application's own deployment after Ctrl-C.
        if (output.Has("end of 'fleetctl data backup ") || output.Has($" of {AppOf(order)}.\n"))
        {
            return null;
        }

        // Or it is the end of a preview that has something which the command needs.
        if (output.Has($"the removal of the preview {PreviewUser.App}."))
        {
            return null;
        }

        bool areApart = AppOf(order) is { } own && AppOf(other) is { } others && own != others;

        // The applications meet only by a forgotten --app, by the shop's mistake of taking the blog's route, and in their memory.
        bool isCommon = resource.Has("without --app") || resource.Has("blog.test") || resource.Has("memory");

        // The last deployment of an application may be the change of a secret that both use.
        isCommon |= (order.Verb == "rollback" || other.Verb == "rollback") && resource.Has($"secret {AppDesign.SharedSecret}");
        return areApart && !isCommon ? $"wait: '{order}' waits for the {resource} of '{other}'" : null;
    }

    private static string? AppOf(Order order) => order.App ?? (order.Secret.Name?.Split('-') is [var app, "key"] ? app : null);

    [GeneratedRegex(@"(?:has reserved the|needs the) (.*?)(?:\. '|\.\n| too\.)")]
    private static partial Regex Resource();
}
