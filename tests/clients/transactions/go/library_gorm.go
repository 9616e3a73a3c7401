// SPDX-License-Identifier: MIT

package main

import (
	"context"

	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// gormLibrary is GORM, with pgx's driver or go-sql-driver/mysql.
type gormLibrary struct {
	db     *gorm.DB
	server server
}

// TableName tells GORM the table of the model.
func (account) TableName() string { return "account" }

func openGorm(s server) (library[*gorm.DB], error) {
	db, err := s.openGorm(&gorm.Config{Logger: logger.Discard})
	return gormLibrary{db, s}, err
}

func (s server) openGorm(config *gorm.Config) (*gorm.DB, error) {
	pool, _, err := s.open("pgx")
	if err != nil {
		return nil, err
	}
	if s.isMySQL {
		return gorm.Open(mysql.New(mysql.Config{Conn: pool}), config)
	}
	return gorm.Open(postgres.New(postgres.Config{Conn: pool}), config)
}

func (l gormLibrary) inTransaction(ctx context.Context, work func(*gorm.DB) error) error {
	return l.db.WithContext(ctx).Transaction(work)
}

func (l gormLibrary) peek(ctx context.Context, id string) error {
	return l.db.WithContext(ctx).Take(&account{ID: id}).Error
}

func (l gormLibrary) read(_ context.Context, tx *gorm.DB, id string) (account, error) {
	found := account{ID: id}
	err := tx.Take(&found).Error
	return found, err
}

func (l gormLibrary) write(_ context.Context, tx *gorm.DB, changed account) error {
	return tx.Save(&changed).Error
}

func (l gormLibrary) exec(_ context.Context, tx *gorm.DB, statement string) error {
	return tx.Exec(statement).Error
}

func (l gormLibrary) execOutside(ctx context.Context, statement string) error {
	return l.db.WithContext(ctx).Exec(statement).Error
}
