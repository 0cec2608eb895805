using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Resources;

/// <summary>
/// Gives a check_cmd without <c>{{.src}}</c> a look at the new files. Such a command, for example <c>nginx -t</c>, sees only the installed
/// files, so a bad one among them would make it refuse every later file. A trial installs the new files, runs the command again, and puts
/// the old files back unless it passes.
/// </summary>
/// <param name="run">Runs the command.</param>
/// <param name="onPassed">Called for each file that has passed, before its replacement is final.</param>
/// <param name="log">The log.</param>
internal sealed class Trials(ResourceRun run, Action<ResourceFile> onPassed, ILogger log)
{
    /// <summary>Returns the failure of each candidate, in their order. It is null for one that is installed.</summary>
    /// <param name="candidates">Files with the same check.</param>
    /// <param name="cancel">Ends the command. The old files are then put back.</param>
    public async Task<string?[]> RunAsync(IReadOnlyList<Candidate> candidates, CancellationToken cancel)
    {
        string?[] failures = new string?[candidates.Count];

        // If two installed files are bad, neither new file can pass alone.
        if (candidates.Count > 1 && await TryAsync(candidates, cancel) is null)
        {
            return failures;
        }

        // One bad new file must not keep the good ones out.
        for (int i = 0; i < candidates.Count; i++)
        {
            failures[i] = await TryAsync([candidates[i]], cancel);
        }

        return failures;
    }

    private async Task<string?> TryAsync(IReadOnlyList<Candidate> candidates, CancellationToken cancel)
    {
        string destinations = string.Join(" and ", candidates.Select(candidate => candidate.Destination));
        log.TryingInPlace(destinations);
        var open = new Queue<TrialFile>();
        try
        {
            foreach (var candidate in candidates)
            {
                var file = TrialFile.Begin(candidate.Destination);
                open.Enqueue(file);
                file.Install(candidate.Content.Span, candidate.Mode, candidate.Owner);
            }

            if (await run.CheckAsync(candidates[0].Resource, candidates[0].Check, isLastTry: candidates.Count == 1, cancel) is { } failure)
            {
                return failure;
            }

            foreach (var candidate in candidates)
            {
                onPassed(candidate.Resource);
                open.Peek().Keep(candidate.Resource.Backups);
                open.Dequeue().Dispose();
                run.WarnOfUnsetProperties(candidate.Resource with { Destination = candidate.Destination }, candidate.Mode, candidate.Owner);
            }

            return null;
        }
        catch (Exception failure) when (failure is ConfdException or IOException or UnauthorizedAccessException)
        {
            return $"Config check failed, and confd cannot try the new {destinations} in its place: {failure.Reason()}";
        }
        finally
        {
            foreach (var file in open)
            {
                Undo(file);
            }
        }
    }

    /// <summary>A failure is only logged, because the next run of the resource tries again.</summary>
    private void Undo(TrialFile file)
    {
        using (file)
        {
            try
            {
                file.Undo();
            }
            catch (ConfdException failure)
            {
                log.Failed(failure.Message);
            }
        }
    }
}
