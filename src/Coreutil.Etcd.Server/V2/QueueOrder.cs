using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// Selects the number of a queue's next entry. It is the next index, as in upstream etcd, unless the queue has entries that were copied
/// from a store with a higher index. The next entry must then follow these, or it would overtake them or hit one of their names.
/// </summary>
internal static class QueueOrder
{
    /// <summary>
    /// Marks a POST whose queue is ahead of the index. Other POSTs keep their format, so that earlier releases can still read them. A queue
    /// that is not ahead stays so until the next copy, so an old view is good enough.
    /// </summary>
    public static StoreCommand Marked(StoreCommand command, StoreView view)
    {
        bool isAhead = command.Action == StoreAction.CreateInOrder && AfterLastEntry(view, command) > view.Index + 1;
        return isAhead ? command with { FollowsLastEntry = true } : command;
    }

    public static string NextName(StoreView view, StoreCommand command) =>
        QueueEntry.NameOf(command.FollowsLastEntry ? AfterLastEntry(view, command) : view.Index + 1);

    private static ulong AfterLastEntry(StoreView view, StoreCommand command)
    {
        var queue = view.Root(command.Space).Find(KeyPath.Parse(command.Key).Components)?.Children ?? ChildMap.Empty;
        string usual = QueueEntry.NameOf(view.Index + 1);
        string? name = queue.LastNameBefore(QueueEntry.End);
        while (name is not null && KeyOrder.Compare(name, usual) >= 0)
        {
            if (QueueEntry.NumberOf(name) is { } last)
            {
                // The number grows with the index, so the next POST does not repeat the name of an entry that was just removed.
                return last + (view.Index + 1 - queue.Find(name)!.CreatedIndex);
            }

            name = queue.LastNameBefore(name);
        }

        return view.Index + 1;
    }
}
