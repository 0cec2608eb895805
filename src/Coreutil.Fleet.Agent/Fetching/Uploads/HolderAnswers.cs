using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <param name="Length">Null if the member lacks the file, or has failed.</param>
/// <param name="Failure">It begins with the member's address.</param>
internal sealed record HolderAnswer(IFileHolder Holder, long? Length, string? Failure);

/// <summary>Asks all members at once, and gives their answers as they come, so that a silent one delays only those who need it.</summary>
internal static class HolderAnswers
{
    public static IAsyncEnumerable<HolderAnswer> FindAsync(IFileHolder[] holders, string sum, CancellationToken cancel) =>
        AskAsync(holders, holder => holder.FindLengthAsync(sum, cancel));

    public static IAsyncEnumerable<HolderAnswer> KeepAsync(IFileHolder[] holders, string sum, CancellationToken cancel) =>
        AskAsync(holders, async holder =>
        {
            await holder.KeepAsync(sum, cancel);
            return null;
        });

    /// <summary>Tries each member that has the file.</summary>
    /// <param name="receive">Takes the content and its length.</param>
    public static async Task ReadAsync(IFileHolder[] holders, string sum, Func<Stream, long, Task> receive, CancellationToken cancel)
    {
        var silent = new List<string>();
        var failed = new List<string>();
        await foreach (var (holder, length, failure) in FindAsync(holders, sum, cancel))
        {
            if (length is null)
            {
                silent.AddRange(failure is null ? [] : [failure]);
                continue;
            }

            try
            {
                using var content = await holder.OpenAsync(sum, cancel);
                await receive(content, length.Value);
                return;
            }
            catch (UploadException cut)
            {
                failed.Add($"the copy from {holder.Address} has failed: {cut.Message}");
            }
        }

        string missing = silent.Count == 0 ? "no member has the file" : $"no member that answers has the file ({Join(silent)})";
        throw new UploadException(failed.Min(StringComparer.Ordinal) ?? missing);
    }

    public static string Join(IEnumerable<string> failures) => string.Join("; ", failures.Order(StringComparer.Ordinal));

    private static async IAsyncEnumerable<HolderAnswer> AskAsync(IFileHolder[] holders, Func<IFileHolder, Task<long?>> ask)
    {
        var open = holders.Select(AskOneAsync).ToList();
        while (open.Count > 0)
        {
            var answered = await Task.WhenAny(open);
            open.Remove(answered);
            yield return await answered;
        }

        async Task<HolderAnswer> AskOneAsync(IFileHolder holder)
        {
            try
            {
                return new(holder, await ask(holder), Failure: null);
            }
            catch (UploadException failure)
            {
                return new(holder, Length: null, $"{holder.Address}: {failure.Message}");
            }
        }
    }
}
