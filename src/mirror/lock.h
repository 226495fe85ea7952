/* Holds a mutex until the end of the enclosing block. */
#pragma once

#include <pthread.h>

#define LOCK_SCOPE(mutex)                                                                                    \
        pthread_mutex_t *held_lock __attribute__((cleanup(lock_release))) = (mutex);                         \
        pthread_mutex_lock(held_lock)

static inline void lock_release(pthread_mutex_t **mutex)
{
        pthread_mutex_unlock(*mutex);
}
